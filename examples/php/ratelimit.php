<?php

// A PHP wrapper around the ratelimit C library. Copy this file into your project. It needs PHP 8.1 with FFI.
//
//     $limiter = new RateLimit\Limiter('5/minute', path: '/run/app/limits', name: 'login');
//     $limiter->check('ada')->allowed

declare(strict_types=1);

namespace RateLimit;

use FFI;
use FFI\CData;

const DEFAULT_MAX_IDENTITIES = 100_000;

/** An invalid argument, or a store that cannot be opened. The message comes from the library. */
final class Error extends \InvalidArgumentException
{
    /** The error's name such as "out_of_range", the invalid argument, and the offset in a policy string. */
    public string $name;
    public string $field;
    public ?int $offset = null;

    public static function with(string $message, int $code, string $field, ?int $offset = null): self
    {
        $error = new self($message, $code);
        [$error->name, $error->field, $error->offset] = [C::name('ratelimit_status', $code), $field, $offset];
        return $error;
    }
}

/**
 * A limiter's decision about a request. Times are in milliseconds. A copy that went through serialize, or through
 * json_encode and fromJson, can still be refunded.
 */
final class Decision implements \JsonSerializable
{
    /** The serialized numbers, with their names in ratelimit_decision. */
    private const NUMBERS = [
        'policy' => 'policy', 'limit' => 'limit', 'remaining' => 'remaining', 'cost' => 'cost',
        'resetAfterMs' => 'reset_after_ms', 'retryAfterMs' => 'retry_after_ms', 'atMs' => 'at_ms',
        'reserved' => 'reserved',
    ];

    /** "allowed", "denied", "saturated" (the limiter is full) or "exceeds_limit" (waiting never helps). */
    public readonly string $kind;
    public readonly bool $allowed;
    public readonly int $policy;
    public readonly int $limit;
    public readonly int $remaining;
    public readonly int $cost;
    public readonly int $resetAfterMs;
    /** The time after which the same request can pass; null if it never can. */
    public readonly ?int $retryAfterMs;
    public readonly int $atMs;

    public function __construct(public readonly CData $c)
    {
        $this->kind = C::name('ratelimit_kind', $c->kind);
        $this->allowed = $this->kind === 'allowed';
        [$this->policy, $this->limit, $this->remaining, $this->cost] = [$c->policy, $c->limit, $c->remaining, $c->cost];
        [$this->resetAfterMs, $this->atMs] = [$c->reset_after_ms, $c->at_ms];
        $this->retryAfterMs = $c->retry_after_ms === C::GREATEST ? null : $c->retry_after_ms;
    }

    /** Returns whether the decision may not be exact, because the store was busy or had failed. */
    public function isDegraded(): bool
    {
        return C::ffi()->ratelimit_is_degraded(FFI::addr($this->c));
    }

    /** Restores a decision from the string of json_encode, or from what json_decode makes of it. */
    public static function fromJson(string|array|object $json): self
    {
        $given = (array) (is_string($json) ? json_decode($json, flags: JSON_THROW_ON_ERROR) : $json);
        $c = C::ffi()->new('ratelimit_decision');
        $c->kind = C::word('ratelimit_kind', 'kind', (string) ($given['kind'] ?? ''));
        foreach (self::NUMBERS as $name => $field) {
            $value = $given[$name] ?? null;
            $max = str_ends_with($name, 'Ms') ? PHP_INT_MAX : 0xffffffff;
            if ($name === 'retryAfterMs' && $value === null) {
                $value = C::GREATEST;
            } elseif (!is_int($value) || $value < 0 || $value > $max) {
                $message = "$name is " . json_encode($value) . ', must be the integer from json_encode';
                throw Error::with($message, C::ffi()->RATELIMIT_MALFORMED, $name);
            }
            $c->$field = $value;
        }
        return new self($c);
    }

    public function jsonSerialize(): array
    {
        return array_diff_key(get_object_vars($this), ['c' => null]) + ['reserved' => $this->c->reserved];
    }

    public function __serialize(): array
    {
        return $this->jsonSerialize();
    }

    public function __unserialize(array $data): void
    {
        $this->__construct(self::fromJson($data)->c);
    }
}

/**
 * A rate limiter. Call C functions that have no method directly, as in C::get('uint64_t', 'ratelimit_len',
 * $limiter->c).
 */
final class Limiter
{
    public readonly ?CData $c;
    public readonly ?CData $policies;
    public readonly int $policyCount;
    private array $kept = [];
    private bool $isFirst = false;

    /**
     * Creates a limiter from a policy string such as "5/second; 1000/day", or from a list of policies such as
     * ['algorithm' => 'token_bucket', 'limit' => 10, 'window_ms' => 1000, 'refill' => 1].
     *
     * With $name and $path, the directory of a file store, all processes on this machine share the limit. For another
     * store, pass $store with a URL such as "redis://host:6379" instead of $path. Without a store, the counters last
     * only for this request. The other options are fields of ratelimit_config.
     */
    public function __construct(
        string|array $policies,
        ?string $path = null,
        ?string $name = null,
        int $maxIdentities = DEFAULT_MAX_IDENTITIES,
        string $onStoreError = 'default',
        int $deadlineMs = 0,
        ?string $store = null,
    ) {
        if (is_string($policies)) {
            $list = C::array('ratelimit_policy', array_fill(0, strlen($policies) + 1, []), $this->kept);
            $text = [$policies, strlen($policies), $list, strlen($policies) + 1];
            [$this->policies, $this->policyCount] = [$list, C::get('size_t', 'ratelimit_policies_from_text', ...$text)];
        } else {
            $number = fn ($policy) => C::word('ratelimit_algorithm', 'algorithm', $policy['algorithm'] ?? '');
            $policies = array_map(fn ($policy) => ['algorithm' => $number($policy)] + $policy, $policies);
            $this->policies = C::array('ratelimit_policy', $policies, $this->kept);
            $this->policyCount = count($policies);
        }
        $config = C::array('ratelimit_config', [[
            'size' => FFI::sizeof(C::ffi()->type('ratelimit_config')),
            'policies' => $this->policies,
            'policy_count' => $this->policyCount,
            'max_identities' => $maxIdentities,
            'path' => C::copy($path, $kept),
            'path_length' => strlen($path ?? ''),
            'name' => C::copy($name, $kept),
            'name_length' => strlen($name ?? ''),
            'on_store_error' => C::word('ratelimit_on_store_error', 'on_store_error', $onStoreError),
            'deadline_ms' => $deadlineMs,
            'store' => C::copy($store, $kept),
            'store_length' => strlen($store ?? ''),
        ]], $kept);
        $before = self::openFiles($path);
        $this->c = C::get('ratelimit_limiter *', 'ratelimit_new', $config);
        $this->isFirst = array_diff(self::openFiles($path), $before) !== [];
    }

    /** Opening a file that no process has open takes milliseconds, so each process keeps its first limiter per file. */
    public function __destruct()
    {
        if (isset($this->c) && !$this->isFirst) {
            C::ffi()->ratelimit_free($this->c);
        }
    }

    /** Takes $cost permits if they are available, and returns the decision. A key is a string or a list of strings. */
    public function check(string|array $key, int $cost = 1, ?int $nowMs = null): Decision
    {
        $call = ['ratelimit_check', $this->c, C::key($key), C::number($cost), C::time($nowMs)];
        return new Decision(C::get('ratelimit_decision', ...$call));
    }

    /** Returns the decision that check would make, without taking permits. */
    public function peek(string|array $key, int $cost = 1, ?int $nowMs = null): Decision
    {
        $call = ['ratelimit_peek', $this->c, C::key($key), C::number($cost), C::time($nowMs)];
        return new Decision(C::get('ratelimit_decision', ...$call));
    }

    /** Returns the largest cost that check would allow. */
    public function remaining(string|array $key, ?int $nowMs = null): int
    {
        return C::get('uint32_t', 'ratelimit_remaining', $this->c, C::key($key), C::time($nowMs));
    }

    /** Releases the permits of an allowed decision. Returns the number released. */
    public function refund(string|array $key, Decision $decision, ?int $nowMs = null): int
    {
        $call = ['ratelimit_refund', $this->c, C::key($key), FFI::addr($decision->c), C::time($nowMs)];
        return C::get('uint32_t', ...$call);
    }

    /** Forgets a key. Returns whether it was stored. */
    public function reset(string|array $key): bool
    {
        return C::get('bool', 'ratelimit_reset', $this->c, C::key($key));
    }

    /** Returns the policy string, such as "fixed 5/minute". */
    public function __toString(): string
    {
        return C::bytes('ratelimit_policies_to_text', [$this->policies, $this->policyCount]);
    }

    /** Returns the files in a directory that this process has open. */
    private static function openFiles(?string $path): array
    {
        $folder = $path === null ? false : realpath($path);
        if ($folder === false) {
            return [];
        }
        $links = array_map(fn ($number) => @readlink("/proc/self/fd/$number"), scandir('/proc/self/fd') ?: []);
        return array_filter($links, fn ($file) => str_starts_with((string) $file, "$folder/"));
    }
}

/**
 * Builds a response: status (0 if the request is allowed), fields (the headers by name), content_type, body, and a
 * warning to log. $limits are the request's limits, outermost first, each as ['limiter' => …, 'decision' => …] with
 * optional names, fields and saturated_status. $accept holds the values of the Accept header.
 */
function respond(array $limits, array $accept = []): array
{
    $list = [];
    foreach ($limits as $limit) {
        $names = $limit['names'] ?? [];
        $list[] = [
            'size' => FFI::sizeof(C::ffi()->type('ratelimit_http_limit')),
            'policies' => $limit['limiter']->policies,
            'policy_count' => $limit['limiter']->policyCount,
            'names' => C::parts($names, $kept),
            'name_count' => count($names),
            'fields' => C::word('ratelimit_http_style', 'fields', $limit['fields'] ?? 'standard'),
            'saturated_status' => $limit['saturated_status'] ?? 429,
            'decision' => isset($limit['decision']) ? FFI::addr($limit['decision']->c) : null,
        ];
    }
    $made = C::ffi()->new('ratelimit_http_response');
    $call = [C::array('ratelimit_http_limit', $list, $kept), count($list), C::parts($accept, $kept), count($accept)];
    // The strings point into the buffer, so read them before it is freed.
    $response = C::bytes('ratelimit_http_respond', $call, [FFI::addr($made)], fn () => C::fields($made));
    preg_match_all('/(.*?): (.*)\r\n/', $response['fields'], $fields);
    return ['fields' => array_combine($fields[1], $fields[2])] + $response;
}

/**
 * Returns a client's key: its IPv4 address or IPv6 network. $lines are the values of X-Forwarded-For. $trustedProxies
 * is the number of proxies in front of the server, or a list of their networks. $isUntrusted receives whether the
 * header was ignored because the peer is not trusted.
 */
function client(
    ?string $peer,
    array $lines = [],
    int|array $trustedProxies = 0,
    ?string $forwardingField = null,
    int $ipv6Prefix = 64,
    ?bool &$isUntrusted = null,
): string {
    $networks = is_array($trustedProxies) ? $trustedProxies : [];
    $options = C::array('ratelimit_http_client_options', [[
        'size' => FFI::sizeof(C::ffi()->type('ratelimit_http_client_options')),
        'trusted_hops' => is_int($trustedProxies) ? $trustedProxies : 0,
        'trusted_networks' => C::parts($networks, $kept),
        'trusted_network_count' => count($networks),
        'forwarding_field' => C::copy($forwardingField, $kept),
        'forwarding_field_length' => strlen($forwardingField ?? ''),
        'ipv6_prefix' => $ipv6Prefix,
    ]], $kept);
    $untrusted = C::ffi()->new('bool');
    $call = [$options, C::parts($peer === null ? [] : [$peer], $kept), C::parts($lines, $kept), count($lines)];
    $key = C::bytes('ratelimit_http_client', $call, [FFI::addr($untrusted)]);
    $isUntrusted = $untrusted->cdata;
    return $key;
}

/** The functions, structs and enums of the C header. */
final class C
{
    /** RATELIMIT_NOW and RATELIMIT_NEVER, which are the greatest uint64_t. No argument allows the number before it. */
    public const GREATEST = -1;
    private const REFUSED = -2;

    private static ?FFI $ffi = null;
    private static string $header;
    private static array $enums = [];
    private static ?CData $key = null;
    private static ?CData $bytes = null;
    private static int $room = -1;
    private static string $refused = '';

    public static function ffi(): FFI
    {
        return self::$ffi ?? self::open();
    }

    private static function open(): FFI
    {
        // The prefix under which `make install` put the library.
        $prefix = getenv('RATELIMIT_PREFIX') ?: '/usr/local';
        self::$header = file_get_contents("$prefix/include/ratelimit.ffi.h");
        self::$ffi = FFI::cdef(self::$header, "$prefix/lib/libratelimit.so.0");
        // PHP closes libraries after each request. This one stays open, because opening it takes longer than its calls.
        FFI::cdef('void *dlopen(const char *name, int flags);')->dlopen("$prefix/lib/libratelimit.so.0", 2);
        return self::$ffi;
    }

    /** Returns an enum as ["allowed" => 0, "denied" => 1], without the words with which all its names begin. */
    private static function read(string $enum): array
    {
        self::ffi();
        preg_match("/typedef enum \{([^}]*)\} $enum;/", self::$header, $members);
        preg_match_all('/(\w+) = (\d+)/', $members[1], $constants);
        preg_match('/^(\w*_)\w*(,\1\w*)*$/', implode(',', $constants[1]), $shared);
        $names = array_map(fn ($constant) => strtolower(substr($constant, strlen($shared[1]))), $constants[1]);
        return array_combine($names, array_map('intval', $constants[2]));
    }

    /** Returns the name of a number in an enum. */
    public static function name(string $enum, int $number): string
    {
        return array_search($number, self::$enums[$enum] ??= self::read($enum), true);
    }

    /** Returns the number of a word in an enum. */
    public static function word(string $enum, string $field, string $word): int
    {
        $words = self::$enums[$enum] ??= self::read($enum);
        $message = "$field is \"$word\", must be one of: " . implode(', ', array_keys($words));
        return $words[$word] ?? throw Error::with($message, self::ffi()->RATELIMIT_MALFORMED, $field);
    }

    /** Converts a value to uint64_t. Anything but a non-negative integer becomes a value that the library rejects. */
    public static function number(int|float|string|bool $value): int
    {
        if (is_int($value) && $value >= 0) {
            return $value;
        }
        self::$refused = var_export($value, true);
        return self::REFUSED;
    }

    public static function time(?int $nowMs): int
    {
        return $nowMs === null ? self::GREATEST : self::number($nowMs);
    }

    /** Throws an exception unless the status of a call is RATELIMIT_OK. */
    public static function expect(int $status): void
    {
        if ($status !== 0) {
            $message = self::$ffi->ratelimit_last_error_message();
            $message = str_replace(sprintf('%u', self::REFUSED), self::$refused, $message);
            $field = self::$ffi->ratelimit_last_error_field();
            $offset = self::$ffi->ratelimit_last_error_offset();
            throw Error::with($message, $status, $field, $offset === self::GREATEST ? null : $offset);
        }
    }

    /** Calls a function whose last argument receives a value of this type. Returns the value. */
    public static function get(string $type, string $function, mixed ...$arguments): mixed
    {
        $value = self::ffi()->new($type);
        self::expect(self::$ffi->$function(...$arguments, ...[FFI::addr($value)]));
        $isWhole = in_array(FFI::typeof($value)->getKind(), [FFI\CType::TYPE_STRUCT, FFI\CType::TYPE_POINTER], true);
        return $isWhole ? $value : $value->cdata;
    }

    /** Calls a function that writes bytes, and then into $last. Returns the bytes or the result of $read. */
    public static function bytes(string $function, array $arguments, array $last = [], ?callable $read = null): mixed
    {
        $length = self::ffi()->new('size_t');
        $capacity = 64;
        do {
            $capacity *= 16;
            $buffer = self::$ffi->new("char[$capacity]");
            $status = self::$ffi->$function(...$arguments, ...[$buffer, $capacity, FFI::addr($length)], ...$last);
        } while ($status === self::$ffi->RATELIMIT_BUFFER_TOO_SMALL);
        self::expect($status);
        return $read ? $read() : FFI::string($buffer, $length->cdata);
    }

    /** Copies bytes to C. The pointer is valid as long as $kept. */
    public static function copy(?string $bytes, ?array &$kept): ?CData
    {
        if ($bytes === null) {
            return null;
        }
        $kept[] = $copy = self::ffi()->new('char[' . (strlen($bytes) + 1) . ']');
        FFI::memcpy($copy, $bytes, strlen($bytes));
        return FFI::addr($copy[0]);
    }

    /** Creates an array of structs; null if it is empty. The pointer is valid as long as $kept. */
    public static function array(string $type, array $list, ?array &$kept): ?CData
    {
        if ($list === []) {
            return null;
        }
        $kept[] = $array = self::ffi()->new($type . '[' . count($list) . ']');
        foreach (array_values($list) as $index => $fields) {
            foreach ($fields as $name => $value) {
                $array[$index]->$name = is_scalar($value) ? self::number($value) : $value;
            }
        }
        return FFI::addr($array[0]);
    }

    /** Creates an array of ratelimit_part. */
    public static function parts(array $list, ?array &$kept): ?CData
    {
        $parts = [];
        foreach ($list as $bytes) {
            $parts[] = ['bytes' => self::copy($bytes, $kept), 'length' => strlen($bytes)];
        }
        return self::array('ratelimit_part', $parts, $kept);
    }

    /** Builds the key for a string, or for a list of strings. The pointer is valid until the next call. */
    public static function key(string|array $key): CData
    {
        $kind = self::ffi()->RATELIMIT_KEY_PLAIN;
        if (is_array($key)) {
            $kind = self::$ffi->RATELIMIT_KEY_PARTS;
            $key = self::bytes('ratelimit_key_join', [self::parts($key, $kept), count($key)]);
        }
        if (strlen($key) > self::$room) {
            self::$room = 2 * strlen($key) + 64;
            self::$bytes = self::$ffi->new('char[' . self::$room . ']');
            self::$key ??= self::$ffi->new('ratelimit_key');
            self::$key->bytes = FFI::addr(self::$bytes[0]);
        }
        FFI::memcpy(self::$bytes, $key, strlen($key));
        [self::$key->length, self::$key->kind] = [strlen($key), $kind];
        return FFI::addr(self::$key);
    }

    /** Returns the values of a struct. */
    public static function fields(CData $struct): array
    {
        $names = FFI::typeof($struct)->getStructFieldNames();
        return array_combine($names, array_map(fn ($name) => $struct->$name, $names));
    }
}
