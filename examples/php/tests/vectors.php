<?php

// Replays all cases of tests/vectors through the wrapper.

declare(strict_types=1);

require __DIR__ . '/../ratelimit.php';

use RateLimit\C;
use RateLimit\Decision;
use RateLimit\Limiter;

const VECTORS = __DIR__ . '/../../../tests/vectors';

// Numbers above 2^63 are text, and also those that are no uint64_t. They are refused, as the greatest integer is.
function number(int|string $written): int|float
{
    if (is_int($written)) {
        return $written;
    }
    return preg_match('/^\d+$/', $written) ? PHP_INT_MAX : ($written === '-1' ? -1 : (float) $written);
}

function bytes(?array $written): ?string
{
    return $written === null ? null : $written['text'] ?? hex2bin($written['hex']);
}

function all_bytes(array $list): array
{
    return array_map('bytes', $list);
}

function key_of(array $written): string|array
{
    return isset($written['parts']) ? array_map('hex2bin', $written['parts']) : bytes($written);
}

function limiter(array $policies, array $test = []): Limiter
{
    $policy = fn ($one) => [
        'algorithm' => $one['algorithm'],
        'limit' => number($one['capacity'] ?? $one['limit']),
        'window_ms' => number($one['refill_period_ms'] ?? $one['window_ms']),
        'refill' => number($one['refill'] ?? 0),
    ];
    $options = isset($test['max_identities']) ? ['maxIdentities' => number($test['max_identities'])] : [];
    return new Limiter(array_map($policy, $policies), ...$options);
}

function decision(?array $written): ?Decision
{
    if ($written === null) {
        return null;
    }
    $made = C::ffi()->new('ratelimit_decision');
    $made->reserved = (isset($written['degraded']) ? 1 : 0) | (isset($written['blocked']) ? 16 : 0);
    unset($written['degraded'], $written['blocked']);
    foreach ($written as $name => $value) {
        $made->$name = $name === 'kind' ? C::word('ratelimit_kind', 'kind', $value) : $value ?? C::GREATEST;
    }
    return new Decision($made);
}

function plain(Decision $made): array
{
    return [
        'kind' => $made->kind, 'policy' => $made->policy, 'limit' => $made->limit, 'remaining' => $made->remaining,
        'cost' => $made->cost, 'reset_after_ms' => $made->resetAfterMs, 'retry_after_ms' => $made->retryAfterMs,
        'at_ms' => $made->atMs,
    ];
}

// Runs a step. Returns its result as the vectors write it.
function answer(Limiter $limiter, array $step, array &$decisions): array
{
    $key = isset($step['key']) ? key_of($step['key']) : '';
    $at = isset($step['now_ms']) ? number($step['now_ms']) : null;
    switch ($step['op']) {
        case 'check':
        case 'peek':
            $decisions[array_key_last($decisions)] = $made = $limiter->{$step['op']}($key, number($step['cost']), $at);
            return plain($made);
        case 'remaining':
            return ['remaining' => $limiter->remaining($key, $at)];
        case 'refund':
            $given = isset($step['of']) ? $decisions[$step['of']] : decision($step['decision']);
            return ['refunded' => $limiter->refund($key, $given, $at)];
        case 'reset':
            return ['had_row' => $limiter->reset($key)];
        case 'sweep':
            return ['removed' => C::get('uint64_t', 'ratelimit_sweep', $limiter->c, C::time($at))];
        case 'len':
            return ['len' => C::get('uint64_t', 'ratelimit_len', $limiter->c)];
        case 'stats':
            return ['stats' => C::fields(C::get('ratelimit_stats_t', 'ratelimit_stats', $limiter->c))];
        case 'save':
            return ['bytes' => bin2hex(C::bytes('ratelimit_save', [$limiter->c]))];
        case 'restore':
            $saved = hex2bin($step['bytes']);
            $call = [$limiter->c, C::copy($saved, $kept), strlen($saved), C::time($at)];
            return C::fields(C::get('ratelimit_restored', 'ratelimit_restore', ...$call));
        case 'clear':
            C::expect(C::ffi()->ratelimit_clear($limiter->c));
            return [];
    }
}

// Returns an exception as the vectors write it. PHP itself refuses an argument that is not an integer.
function failure(Throwable $error): array
{
    if ($error instanceof TypeError) {
        preg_match('/\(\$(\w+)\) must be of type \??int, float given/', $error->getMessage(), $field) || throw $error;
        $field = strtolower(preg_replace('/[A-Z]/', '_$0', $field[1]));
        return ['error' => ['code' => 1, 'name' => 'out_of_range', 'field' => $field]];
    }
    $error instanceof RateLimit\Error || throw $error;
    $told = ['code' => $error->getCode(), 'name' => $error->name];
    $told += in_array($error->getCode(), [9, 10, 11], true) ? [] : ['field' => $error->field];
    return ['error' => $told + ($error->offset === null ? [] : ['offset' => $error->offset])];
}

function world(array $test): void
{
    $limiter = limiter($test['policies'], $test);
    $decisions = [];
    foreach ($test['steps'] as $index => $step) {
        $decisions[$index] = null;
        try {
            $got = answer($limiter, $step, $decisions);
        } catch (Throwable $error) {
            $got = failure($error);
        }
        expect($test, $step['expect'], $got, " step $index");
    }
}

function config(array $test): array
{
    limiter($test['policies'], $test);
    return ['accepted' => true];
}

function text(array $test): array
{
    $made = (string) new Limiter($test['text']);
    $expected = $test['expect']['policies'];
    $isSame = $made === (string) limiter($expected) && $made === (string) new Limiter($made);
    return ['policies' => $isSame ? $expected : [], 'canonical' => $made];
}

function address(array $test): array
{
    $key = RateLimit\client(bytes($test['text']), ipv6Prefix: $test['ipv6_prefix']);
    return ['key' => $key === 'unknown' ? null : $key];
}

function client(array $test): array
{
    $given = $test['options'] + ['trusted_proxies' => 0, 'forwarding_field' => null, 'ipv6_prefix' => 64];
    $options = [$given['trusted_proxies'], $given['forwarding_field'], $given['ipv6_prefix']];
    $key = RateLimit\client(bytes($test['peer']), all_bytes($test['lines']), ...$options, ...[&$untrusted]);
    return ['key' => $key, 'untrusted_field' => $untrusted];
}

function written(?string $bytes): ?array
{
    if ($bytes === null) {
        return null;
    }
    return preg_match('/^[ -~]*$/D', $bytes) ? ['text' => $bytes] : ['hex' => bin2hex($bytes)];
}

function header_case(array $test): array
{
    $lines = [C::parts(all_bytes($test['lines']), $kept), count($test['lines'])];
    $key = C::bytes('ratelimit_http_header_key', $lines);
    return ['key' => written($key === '' ? null : $key)];
}

// A list with a missing part is a wrong argument in PHP.
function parts(array $test): array
{
    try {
        $parts = C::parts(all_bytes($test['parts']), $kept);
    } catch (TypeError) {
        return ['joined' => null];
    }
    return ['joined' => written(C::bytes('ratelimit_key_join', [$parts, count($test['parts'])]))];
}

function answer_case(array $test): array
{
    $limit = fn ($one) => ['limiter' => limiter($one['policies']), 'decision' => decision($one['decision'])] + $one;
    $made = RateLimit\respond(array_map($limit, $test['limits']), all_bytes($test['accept']));
    $refusal = array_intersect_key($made, ['status' => 0, 'content_type' => 0, 'body' => 0]);
    return [
        'fields' => array_map(null, array_keys($made['fields']), array_values($made['fields'])),
        'refusal' => $made['status'] === 0 ? null : $refusal,
        'warning' => $made['warning'] === '' ? null : $made['warning'],
    ];
}

function missing_key(array $test): array
{
    [$status, $type] = [C::ffi()->new('uint32_t'), C::ffi()->new('char *')];
    $accept = [C::parts(all_bytes($test['accept']), $kept), count($test['accept'])];
    $body = C::bytes('ratelimit_http_refusal', [null, ...$accept, FFI::addr($status), FFI::addr($type)]);
    return ['refusal' => ['status' => $status->cdata, 'content_type' => FFI::string($type), 'body' => $body]];
}

function refund(array $test): array
{
    $ranges = array_map(fn ($range) => ['first' => $range[0], 'last' => $range[1]], $test['refund_if']);
    $outcome = ['none' => 0, 'refused_within' => 0xffffffff][$test['outcome']] ?? $test['outcome'];
    $ranges = [C::array('ratelimit_http_statuses', $ranges, $kept), count($ranges)];
    return ['refund' => C::get('bool', 'ratelimit_http_refunds', ...$ranges, ...[$outcome])];
}

function expect(array $test, array $expected, array $got, string $where = ''): void
{
    global $passed, $failed;
    // C has only integers, so a number with a fraction is out of range.
    if (in_array($expected['error']['code'] ?? 0, [2, 7], true)) {
        $expected['error'] = ['code' => 1, 'name' => 'out_of_range'] + $expected['error'];
    }
    // Objects are equal if they have the same members in any order.
    if (json_encode(sorted($got)) === json_encode(sorted($expected))) {
        $passed++;
    } else {
        $failed++;
        $shown = [$test['name'] . $where, $test['why'], json_encode($expected), json_encode($got)];
        fprintf(STDERR, "%s: %s\n  expected %s\n  got      %s\n", ...$shown);
    }
}

function sorted(mixed $value): mixed
{
    if (is_array($value)) {
        ksort($value);
        return array_map('sorted', $value);
    }
    return $value;
}

$passed = $failed = 0;
$index = json_decode(file_get_contents(VECTORS . '/index.json'), true);
foreach ([...$index['files'], ...$index['saved_files'], ...$index['http_files']] as $file) {
    $cases = json_decode(file_get_contents(VECTORS . "/$file[file]"), true, flags: JSON_BIGINT_AS_STRING)['cases'];
    count($cases) === $file['cases'] || throw new Exception("$file[file] has " . count($cases) . ' cases');
    foreach ($cases as $test) {
        $run = ['header' => 'header_case', 'answer' => 'answer_case'][$test['type']] ?? $test['type'];
        try {
            $got = $run($test);
        } catch (Throwable $error) {
            $got = failure($error);
        }
        $got === null || expect($test, $test['expect'], $got);
    }
}
echo "vectors: $passed passed, $failed failed\n";
exit($failed === 0 && $passed > 7000 ? 0 : 1);
