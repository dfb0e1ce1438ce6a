<?php

// A page that allows 5 requests a minute to each client. All workers share the limit. README.md says how to run it.

declare(strict_types=1);

require __DIR__ . '/ratelimit.php';

// In production, choose a directory outside the code: see "File store" in the manual.
// It fails closed, because a local fallback would last only as long as this request.
$limiter = new RateLimit\Limiter('sliding 5/minute', path: __DIR__ . '/limits', name: 'page', onStoreError: 'deny');
$decision = $limiter->check(RateLimit\client($_SERVER['REMOTE_ADDR']));

$accept = (array) ($_SERVER['HTTP_ACCEPT'] ?? []);
$response = RateLimit\respond([['limiter' => $limiter, 'decision' => $decision]], $accept);
foreach ($response['fields'] as $name => $value) {
    header("$name: $value");
}
if (!$decision->allowed) {
    http_response_code($response['status']);
    header("content-type: $response[content_type]");
    header('cache-control: no-store');
    exit($response['body']);
}

echo 'hello from process ', getmypid(), "\n";
