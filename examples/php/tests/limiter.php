<?php

// What the vectors cannot show: messages, several processes, and that memory is freed.

declare(strict_types=1);

require __DIR__ . '/../ratelimit.php';

use RateLimit\Decision;
use RateLimit\Limiter;

function expect(mixed $expected, mixed $got, string $what): void
{
    if ($expected !== $got) {
        fprintf(STDERR, "%s: expected %s, got %s\n", $what, json_encode($expected), json_encode($got));
        exit(1);
    }
}

function message(callable $call): string
{
    try {
        $call();
    } catch (InvalidArgumentException $error) {
        return $error->getMessage();
    }
    return 'no exception';
}

$limiter = new Limiter('5/minute');
expect(true, $limiter->check('')->allowed, 'an empty key');
$negative = message(fn () => $limiter->check('ada', cost: -1));
expect('cost is -1, must be from 1 to 4294967295', $negative, 'a negative cost');
$unknown = message(fn () => new Limiter('1/s', onStoreError: 'alow'));
expect('on_store_error is "alow", must be one of: default, deny, local, allow', $unknown, 'an unknown word');
$half = message(fn () => new Limiter([['algorithm' => 'fixed_window', 'limit' => 1.5, 'window_ms' => 1000]]));
expect('limit is 1.5, must be from 0 to 4294967295', $half, 'a limit with a fraction');
$header = file_get_contents(getenv('RATELIMIT_PREFIX') . '/include/ratelimit.h');
preg_match('/RATELIMIT_DEFAULT_MAX_IDENTITIES (\d+)/', $header, $default);
expect((int) $default[1], RateLimit\DEFAULT_MAX_IDENTITIES, 'max_identities');

// Processes that share a limit get exactly its permits.
$folder = sys_get_temp_dir() . '/ratelimit-' . getmypid();
$program = <<<'PHP'
    require $argv[1];
    // On a busy machine, another process can hold the lock for longer than the default deadline.
    $limiter = new RateLimit\Limiter('3000/day', path: $argv[2], name: 'test', deadlineMs: 60000);
    for ($i = $allowed = 0; $i < 1000; $i++) {
        $allowed += (int) $limiter->check('ada', nowMs: 0)->allowed;
    }
    echo $allowed;
    PHP;
$command = [PHP_BINARY, '-d', 'ffi.enable=1', '-r', $program, dirname(__DIR__) . '/ratelimit.php', $folder];
$processes = array_map(fn () => popen(implode(' ', array_map('escapeshellarg', $command)), 'r'), range(1, 4));
expect(3000, array_sum(array_map('stream_get_contents', $processes)), 'requests that passed in 4 processes');
array_map('pclose', $processes);

// A process keeps one limiter for each file, however many it makes.
$isInFolder = fn ($link) => str_starts_with((string) @readlink($link), $folder);
$files = fn () => count(array_filter(glob('/proc/self/fd/*'), $isInFolder));
for ($i = 0; $i < 10; $i++) {
    $shared = new Limiter('3000/day', path: $folder, name: 'test');
    expect(false, $shared->check('ada', nowMs: 0)->allowed, 'a request after the limit');
}
unset($shared);
expect(1, $files(), 'open files');

// A refund goes to who decided.
$alone = new Limiter('sliding 1/day', store: "unix://$folder/missing", name: 'test');
$decision = $alone->check('ada');
expect([true, 1], [$decision->isDegraded(), $alone->refund('ada', $decision)], 'a refund without the store');

// A job queue can carry a decision.
$queues = [
    'serialize' => fn ($decision) => unserialize(serialize($decision)),
    'json' => fn ($decision) => Decision::fromJson(json_encode($decision)),
    'job' => fn ($decision) => Decision::fromJson(json_decode(json_encode(['ada', $decision]), true)[1]),
];
[$producer, $worker] = array_map(fn () => new Limiter('sliding 9/day', path: $folder, name: 'jobs'), [1, 2]);
foreach ($queues as $name => $carry) {
    expect(4, $worker->refund('ada', $carry($producer->check('ada', cost: 4))), "a refund after $name");
    expect(1, $alone->refund('ada', $carry($alone->check('ada'))), "a refund to the fallback after $name");
    $never = $carry($producer->check('ada', cost: 10));
    expect(['exceeds_limit', null], [$never->kind, $never->retryAfterMs], "a denial after $name");
}
$missing = message(fn () => Decision::fromJson(['atMs' => null] + $decision->jsonSerialize()));
expect('atMs is null, must be the integer from json_encode', $missing, 'a missing field');
array_map('unlink', glob("$folder/*"));
rmdir($folder);
echo "limiter: ok\n";
