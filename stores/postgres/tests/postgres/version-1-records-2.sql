/* Rewrites the version 1 records of the other two fixtures in version 2. */
UPDATE ratelimit.records_v1 SET record = '\x02e8d7eab6b73300030280d0eab6b73302e8070198a0cc7b'
  WHERE key = 'rl1:api:772ddb448ed8:{ada}';
UPDATE ratelimit.records_v1 SET record = '\x0281d0eab6b733000280d0eab6b733010101'
  WHERE key = 'rl1:jobs:b6cb2100cb23:{ada}';
