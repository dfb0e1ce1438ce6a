# frozen_string_literal: true

# A Ruby wrapper around the ratelimit C library. Copy this file into your project. It needs the gem `ffi`.
#
#     limiter = RateLimit::Limiter.new("5/minute")
#     limiter.check("ada").allowed?

require "ffi"
require "json"

module RateLimit
  DEFAULT_MAX_IDENTITIES = 100_000

  # An invalid argument, or a store that cannot be opened. The message comes from the library.
  class Error < ArgumentError
    # The error's name such as :out_of_range, the invalid argument, and the offset in a policy string.
    attr_reader :status, :field, :offset

    def initialize(message, status, field, offset = nil)
      super(message)
      @status, @field, @offset = status, field, offset
    end
  end

  # The functions, structs and enums of the C header.
  module C
    extend FFI::Library
    # The prefix under which `make install` put the library.
    PREFIX = ENV.fetch("RATELIMIT_PREFIX", "/usr/local")
    ffi_lib "#{PREFIX}/lib/libratelimit.so.0"

    HEADER = File.read("#{PREFIX}/include/ratelimit.ffi.h")
    TYPES = { "bool" => :bool, "int32_t" => :int32, "uint32_t" => :uint32, "uint64_t" => :uint64,
              "size_t" => :size_t, "ratelimit_status" => :int32, "const char *" => :string }.freeze
    # The greatest uint64_t is RATELIMIT_NOW and RATELIMIT_NEVER. No argument allows the number before it.
    GREATEST = (2**64) - 1
    REFUSED = GREATEST - 1

    # Reads declarations such as "uint64_t limit" as {limit: :uint64}.
    def self.members(declarations)
      declarations.grep(/\w\W+\w/).to_h do |declaration|
        type, name = declaration.strip.match(/\A(.*?)(\w+)\z/m).captures
        [name.to_sym, type.match?(/\*|_fn /) ? :pointer : TYPES.fetch(type.strip)]
      end
    end

    # Reads an enum as {allowed: 0, denied: 1}, without the words with which all its names begin.
    def self.enum_of(name)
      constants = HEADER[/typedef enum \{([^}]*)\} #{name};/, 1].scan(/(\w+) = (\d+)/)
      prefix = constants.map(&:first).join(",")[/\A(\w*_)\w*(,\1\w*)*\z/, 1]
      constants.to_h { |constant, number| [constant.delete_prefix(prefix).downcase.to_sym, number.to_i] }
    end

    # A struct of the header.
    class Struct < FFI::Struct
      def self.declared(name) = layout(**C.members(HEADER[/typedef struct \{([^}]*)\} #{name};/, 1].split(";")))

      # Creates a contiguous array of structs with the given values.
      def self.array(list)
        memory = FFI::MemoryPointer.new(self, list.size)
        structs = list.each_with_index.map { |values, index| new(memory + (index * size)).set(**values) }
        # Each struct keeps the memory that it points to alive.
        memory.tap { memory.instance_variable_set(:@structs, structs) }
      end

      def set(**values)
        values.each { |name, value| self[name] = layout[name]&.type == FFI::Type::UINT64 ? C.number(value) : value }
        self
      end

      def to_h = members.zip(values).to_h
    end

    HEADER.scan(/^([\w *]+?)(ratelimit_\w+)\(([^;]*)\);/) do |result, name, arguments|
      attach_function name, members(arguments.split(",")).values, TYPES.fetch(result.strip)
    rescue KeyError
      # A later header can have functions with other types. They are not needed here.
    end

    STATUSES = enum_of("ratelimit_status").invert.freeze
    KINDS = enum_of("ratelimit_kind").freeze
    KEY_KINDS = enum_of("ratelimit_key_kind").freeze
    WORDS = { algorithm: "ratelimit_algorithm", on_store_error: "ratelimit_on_store_error",
              fields: "ratelimit_http_style", kind: "ratelimit_kind" }
            .transform_values { |name| enum_of(name).freeze }.freeze

    Policy, Config, Key, Part, Stats, Restored, ClientOptions, HttpLimit, Statuses, Response =
      %w[policy config key part stats_t restored http_client_options http_limit http_statuses http_response]
      .map { |name| Class.new(Struct) { declared("ratelimit_#{name}") } }

    # Converts a number to uint64_t. One that does not fit becomes a value that the library rejects.
    def self.number(value)
      return value if value.is_a?(Integer) && value.between?(0, REFUSED)

      Thread.current[:ratelimit_refused] = value.inspect
      REFUSED
    end

    def self.time(now_ms) = now_ms.nil? ? GREATEST : number(now_ms)

    # Returns the number of a word in an enum.
    def self.word(field, value)
      WORDS[field].fetch(value.to_s.to_sym) do
        message = "#{field} is #{value.to_s.inspect}, must be one of: #{WORDS[field].keys.join(", ")}"
        raise Error.new(message, :malformed, field.to_s)
      end
    end

    # Calls a function, and raises an exception if it fails.
    def self.call(function, *arguments)
      status = public_send(function, *arguments)
      return if status.zero?

      message = ratelimit_last_error_message.force_encoding("UTF-8")
      message = message.sub(REFUSED.to_s) { Thread.current[:ratelimit_refused] }
      offset = ratelimit_last_error_offset
      raise Error.new(message, STATUSES[status], ratelimit_last_error_field, offset == GREATEST ? nil : offset)
    end

    # Calls a function whose last argument is an out parameter of this type, and returns that value.
    def self.get(type, function, *arguments)
      FFI::MemoryPointer.new(type).then { |value| call(function, *arguments, value) || value.get(type, 0) }
    end

    # Calls a function that fills a buffer, with `last` as its trailing arguments. Returns the bytes.
    def self.bytes(function, *arguments, last: [], capacity: 1024)
      memory, length = FFI::MemoryPointer.new(capacity), FFI::MemoryPointer.new(:size_t)
      call(function, *arguments, memory, capacity, length, *last)
      block_given? ? yield : memory.get_bytes(0, length.get(:size_t, 0))
    rescue Error => error
      error.status == :buffer_too_small ? (capacity *= 16) && retry : raise
    end

    def self.copy(bytes) = bytes && FFI::MemoryPointer.from_string(bytes)

    def self.text(value)
      value.is_a?(String) ? value : raise(TypeError, "expected a string, got #{value.inspect}")
    end

    # Returns an array of ratelimit_part and its length.
    def self.parts(list)
      [Part.array(list.map { |bytes| { bytes: copy(text(bytes)), length: bytes.bytesize } }), list.size]
    end

    # Builds the key for a string, or for an array of strings. It is valid until the thread's next call.
    def self.key(value)
      kind = value.is_a?(Array) ? :parts : :plain
      value = kind == :parts ? bytes(:ratelimit_key_join, *parts(value)) : text(value)
      key, memory = Thread.current[:ratelimit_key]
      if memory.nil? || memory.size < value.bytesize
        key, memory = Thread.current[:ratelimit_key] = [Key.new, FFI::MemoryPointer.new((2 * value.bytesize) + 64)]
        key[:bytes] = memory
      end
      memory.put_bytes(0, value)
      key[:length], key[:kind] = value.bytesize, KEY_KINDS[kind]
      key
    end
  end

  # A limiter's decision about a request. It has the fields of ratelimit_decision. A copy that went through Marshal, or
  # through `to_json` and `from_json`, can still be refunded.
  class Decision < C::Struct
    declared("ratelimit_decision")
    (members - %i[kind retry_after_ms reserved]).each { |name| define_method(name) { self[name] } }

    # Returns :allowed, :denied, :saturated (the limiter is full) or :exceeds_limit (waiting never helps).
    def kind = C::KINDS.key(self[:kind])
    def allowed? = self[:kind] == C::KINDS[:allowed]
    # Returns whether the decision may not be exact, because the store was busy or had failed.
    def degraded? = C.ratelimit_is_degraded(self)
    # Returns the milliseconds after which the same request can pass; nil if it never can.
    def retry_after_ms = self[:retry_after_ms] == C::GREATEST ? nil : self[:retry_after_ms]
    def to_h = (members - [:reserved]).to_h { |name| [name, public_send(name)] }
    def inspect = "#<#{self.class} #{to_h}>"

    # Returns all fields as a hash of JSON values.
    def as_json(*) = to_h.merge(kind: kind.to_s, reserved: self[:reserved]).transform_keys(&:to_s)
    def to_json(*options) = as_json.to_json(*options)
    def _dump(_depth) = to_json
    def self._load(json) = from_json(json)

    # Restores a decision from the string of `to_json`, or from the hash of `as_json`.
    def self.from_json(json)
      given = (json.is_a?(String) ? JSON.parse(json) : json).transform_keys(&:to_sym)
      members.each_with_object(new) do |name, decision|
        value = given[name]
        decision[name] =
          if name == :kind then C.word(:kind, value)
          elsif name == :retry_after_ms && value.nil? then C::GREATEST
          elsif value.is_a?(Integer) && value >= 0 && value.bit_length <= 8 * decision.layout[name].size then value
          else raise Error.new("#{name} is #{value.inspect}, must be the integer from as_json", :malformed, name.to_s)
          end
      end
    end
  end

  # A thread-safe rate limiter: create it once and share it. Call C functions that have no method directly, as in
  # C.get(:uint64, :ratelimit_len, limiter.c).
  class Limiter
    attr_reader :c, :policies

    # Creates a limiter from a policy string such as "5/second; 1000/day", or from a list of policies such as
    # {algorithm: :token_bucket, limit: 10, window_ms: 1000, refill: 1}. With `name` and `path`, the directory of a file
    # store, all processes on this machine share the limit. For another store, pass `store` with a URL such as
    # "redis://host:6379" instead of `path`. The other options are fields of ratelimit_config.
    def initialize(policies, path: nil, store: nil, name: nil, on_store_error: :default,
                   max_identities: DEFAULT_MAX_IDENTITIES, **options)
      @policies = policies.is_a?(String) ? parse(policies) : read([policies].flatten.compact)
      config = C::Config.new.set(
        size: C::Config.size, policies: @policies, policy_count: policy_count, max_identities: max_identities,
        path: C.copy(path), path_length: path.to_s.bytesize, name: C.copy(name), name_length: name.to_s.bytesize,
        store: store.is_a?(String) ? C.copy(store) : store, store_length: store.to_s.bytesize,
        on_store_error: C.word(:on_store_error, on_store_error), **options
      )
      @c = FFI::AutoPointer.new(C.get(:pointer, :ratelimit_new, config), C.method(:ratelimit_free))
    end

    # Takes `cost` permits if they are available, and returns the decision. A key is a string or an array of strings.
    def check(key, cost: 1, now_ms: nil) = decide(:ratelimit_check, key, cost, now_ms)

    # Returns the decision that `check` would make, without taking permits.
    def peek(key, cost: 1, now_ms: nil) = decide(:ratelimit_peek, key, cost, now_ms)

    # Returns the largest cost that `check` would allow.
    def remaining(key, now_ms: nil) = C.get(:uint32, :ratelimit_remaining, @c, C.key(key), C.time(now_ms))

    # Releases the permits of an allowed decision. Returns the number released.
    def refund(key, decision, now_ms: nil)
      C.get(:uint32, :ratelimit_refund, @c, C.key(key), decision, C.time(now_ms))
    end

    # Forgets a key. Returns whether it was stored.
    def reset(key) = C.get(:bool, :ratelimit_reset, @c, C.key(key))

    # Frees the limiter without waiting for the garbage collector. Later calls raise an exception.
    def close
      @c&.free
      @c = nil
    end

    # Returns the policy string, such as "fixed 5/minute".
    def to_s = C.bytes(:ratelimit_policies_to_text, @policies, policy_count).force_encoding("UTF-8")

    def policy_count = @policies.size / C::Policy.size

    private

    def decide(function, key, cost, now_ms)
      Decision.new.tap { |decision| C.call(function, @c, C.key(key), C.number(cost), C.time(now_ms), decision) }
    end

    def read(list)
      C::Policy.array(list.map { |policy| policy.merge(algorithm: C.word(:algorithm, policy[:algorithm])) })
    end

    def parse(text)
      memory = FFI::MemoryPointer.new(C::Policy, text.bytesize + 1)
      count = C.get(:size_t, :ratelimit_policies_from_text, text, text.bytesize, memory, text.bytesize + 1)
      memory.slice(0, count * C::Policy.size)
    end
  end

  # What the limits contribute to an HTTP response. `status` is 0 if the request is allowed.
  Response = Struct.new(:status, :fields, :content_type, :body, :warning)

  # Returns a client's key (its IPv4 address or IPv6 network), and whether `lines`, the values of X-Forwarded-For, were
  # ignored because the peer is not trusted. `trusted_proxies` is the number of proxies in front of the server, or a
  # list of their networks.
  def self.client(peer, lines = [], trusted_proxies: 0, forwarding_field: nil, ipv6_prefix: 64)
    hops, networks = trusted_proxies.is_a?(Array) ? [0, trusted_proxies] : [trusted_proxies, []]
    networks, count = C.parts(networks)
    options = C::ClientOptions.new.set(
      size: C::ClientOptions.size, trusted_hops: hops, trusted_networks: networks, trusted_network_count: count,
      forwarding_field: C.copy(forwarding_field), forwarding_field_length: forwarding_field.to_s.bytesize,
      ipv6_prefix: ipv6_prefix
    )
    untrusted = FFI::MemoryPointer.new(:bool)
    peer &&= C.parts([peer]).first
    [C.bytes(:ratelimit_http_client, options, peer, *C.parts(lines), last: [untrusted]), untrusted.get(:bool, 0)]
  end

  # Builds the headers of a response, and for a denial its status and body. `limits` are the request's limits, outermost
  # first, each as {limiter: …, decision: …} with optional names, fields and saturated_status. `accept` holds the values
  # of the Accept header.
  def self.respond(limits, accept = [])
    list = limits.map do |limit|
      names, count = C.parts(limit[:names] || [])
      { size: C::HttpLimit.size, policies: limit[:limiter].policies, policy_count: limit[:limiter].policy_count,
        names: names, name_count: count, fields: C.word(:fields, limit[:fields] || :standard),
        saturated_status: limit[:saturated_status] || 429, decision: limit[:decision] }
    end
    response = C::Response.new
    C.bytes(:ratelimit_http_respond, C::HttpLimit.array(list), list.size, *C.parts(accept), last: [response]) do
      content_type, fields, body, warning = response.values.drop(1).map(&:read_string)
      fields = fields.split("\r\n").to_h { |line| line.split(": ", 2) }
      Response.new(response[:status], fields, content_type, body, warning)
    end
  end

  # Returns whether to refund a request after its response: if its status is in one of the ranges such as 100..399.
  def self.refund?(ranges, status)
    ranges = C::Statuses.array(ranges.map { |range| { first: range.begin, last: range.end } })
    C.get(:bool, :ratelimit_http_refunds, ranges, ranges.size / C::Statuses.size, status)
  end
end
