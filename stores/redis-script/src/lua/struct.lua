-- Packs numbers as bytes. Some servers lack the `struct` library, and on most, reading an undefined global is an error.
local has_struct, pack, unpack_numbers = pcall(function()
  return struct.pack, struct.unpack
end)

-- A replacement for the formats that the script uses: big-endian unsigned (I), signed (i) or string (c), each with its
-- size.
if not has_struct then
  function pack(format, ...)
    local numbers, texts = { ... }, {}
    for size in string.gmatch(format, '%d') do
      local number, text = numbers[#texts + 1], ''
      for _ = 1, tonumber(size) do
        number, text = math.floor(number / 256), string.char(number % 256) .. text
      end
      texts[#texts + 1] = text
    end
    return table.concat(texts)
  end

  function unpack_numbers(format, text, at)
    local kind, size, rest = string.match(format, '(%a)(%d)(.*)')
    at = at or 1
    if not kind then
      return at
    end
    local last, number = at + tonumber(size) - 1, kind == 'i' and string.byte(text, at) > 127 and -1 or 0
    for index = at, last do
      number = number * 256 + string.byte(text, index)
    end
    return kind == 'c' and string.sub(text, at, last) or number, unpack_numbers(rest, text, last + 1)
  end
end
