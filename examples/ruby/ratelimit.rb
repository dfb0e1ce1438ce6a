# frozen_string_literal: true

# Rate limits from the C library of ratelimit. Copy this file into your project. It needs the gem `ffi`.
#
#     limiter = RateLimit::Limiter.new("5/minute")
#     limiter.check("ada").allowed?

require "ffi"

module RateLimit
  DEFAULT_MAX_IDENTITIES = 100_000

  # A wrong argument, or a folder that cannot be used. The message is that of the library.
  class Error < ArgumentError
    # The name of the error such as :out_of_range, the argument, and the offset in the text of a policy.
    attr_reader :status, :field, :offset

    def initialize(message, status, field, offset = nil)
      super(message)
      @status, @field, @offset = status, field, offset
    end
  end

  # The functions, structs and enums of the C header.
  module C
    extend FFI::Library
    # The folder in which `make install` has put the library.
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

      # Makes structs in one piece of memory, each with its values.
      def self.array(list)
        memory = FFI::MemoryPointer.new(self, list.size)
        structs = list.each_with_index.map { |values, index| new(memory + (index * size)).set(**values) }
        # The structs keep the memory to which they point.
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
              fields: "ratelimit_http_style" }.transform_values { |name| enum_of(name).freeze }.freeze

    Policy, Config, Key, Part, Stats, Restored, ClientOptions, HttpLimit, Statuses, Response =
      %w[policy config key part stats_t restored http_client_options http_limit http_statuses http_response]
      .map { |name| Class.new(Struct) { declared("ratelimit_#{name}") } }

    # Returns a number for C. One that is no uint64_t is replaced by one that the library refuses.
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

    # Does the same for a function whose last argument receives a value of this type. Returns the value.
    def self.get(type, function, *arguments)
      FFI::MemoryPointer.new(type).then { |value| call(function, *arguments, value) || value.get(type, 0) }
    end

    # Does the same for a function that writes bytes, and then into the arguments `last`. Returns the bytes.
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

    # Returns the key of a text or bytes, or of a list of them. It is valid until the thread's next call.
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

  # A limiter's decision about a request. It has the fields of ratelimit_decision.
  class Decision < C::Struct
    declared("ratelimit_decision")
    (members - %i[kind retry_after_ms reserved]).each { |name| define_method(name) { self[name] } }

    # Returns :allowed, :denied, :saturated (the table is full) or :exceeds_limit (waiting never helps).
    def kind = C::KINDS.key(self[:kind])
    def allowed? = self[:kind] == C::KINDS[:allowed]
    # Returns whether the decision may not be exact, because the store was busy or had failed.
    def degraded? = C.ratelimit_is_degraded(self)
    # Returns the milliseconds after which the same request can pass; nil if it never can.
    def retry_after_ms = self[:retry_after_ms] == C::GREATEST ? nil : self[:retry_after_ms]
    def to_h = (members - [:reserved]).to_h { |name| [name, public_send(name)] }
    def inspect = "#<#{self.class} #{to_h}>"
  end

  # A limiter. Make one and share it: all threads may use it. Functions of the header that have no method are called as
  # C.get(:uint64, :ratelimit_len, limiter.c).
  class Limiter
    attr_reader :c, :policies

    # Makes a limiter from text such as "5/second; 1000/day", or from a list of policies such as
    # {algorithm: :token_bucket, limit: 10, window_ms: 1000, refill: 1}. With `path`, a folder, and `name` all processes
    # of this machine share the limit. `store`, an address such as "redis://host:6379", can replace `path`. The other
    # options are fields of ratelimit_config.
    def initialize(policies, path: nil, store: nil, name: nil, on_store_error: :allow,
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

    # Decides whether a request may pass, and takes its cost if it may. A key is a text, or a list of texts.
    def check(key, cost: 1, now_ms: nil) = decide(:ratelimit_check, key, cost, now_ms)

    # Returns the decision that `check` would return, and takes nothing.
    def peek(key, cost: 1, now_ms: nil) = decide(:ratelimit_peek, key, cost, now_ms)

    # Returns the largest cost that `check` would allow.
    def remaining(key, now_ms: nil) = C.get(:uint32, :ratelimit_remaining, @c, C.key(key), C.time(now_ms))

    # Gives the permits of a decision back to its key. Returns how many.
    def refund(key, decision, now_ms: nil)
      C.get(:uint32, :ratelimit_refund, @c, C.key(key), decision, C.time(now_ms))
    end

    # Forgets a key. Returns whether it was stored.
    def reset(key) = C.get(:bool, :ratelimit_reset, @c, C.key(key))

    # Frees the memory now, and not when the object is collected. Later calls raise an exception.
    def close
      @c&.free
      @c = nil
    end

    # Returns the policies as text, such as "fixed 5/minute".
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

  # What a response contains because of its limits. `status` is 0 if the request is allowed.
  Response = Struct.new(:status, :fields, :content_type, :body, :warning)

  # Returns the key of a client: its address, or the network of an IPv6 address. Returns also whether `lines`, those of
  # X-Forwarded-For, were ignored because the peer is not trusted. `trusted_proxies` is how many there are in front of
  # the server, or a list of their networks.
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

  # Returns what a response contains. `limits` are those of the request, outermost first, each as
  # {limiter: …, decision: …}, and perhaps names, fields and saturated_status. `accept` has the lines of Accept.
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
