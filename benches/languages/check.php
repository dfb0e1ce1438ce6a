<?php
// compare.py says what this does.
require __DIR__ . '/../../examples/php/ratelimit.php';

$limiter = new RateLimit\Limiter('1000000000/hour', ...($argc > 2 ? ['path' => $argv[2], 'name' => 'bench'] : []));
$calls = 1000 * (int) $argv[1];
$keys = array_map(fn (int $number): string => "user:$number", range(0, 999));
for ($run = 0; $run < 2; $run++) {
    $start = hrtime(true);
    for ($call = 0; $call < $calls; $call++) {
        $limiter->check($keys[$call % 1000])->allowed or throw new RuntimeException('refused');
    }
}
echo (hrtime(true) - $start) / 1e9 / $calls, "\n";
