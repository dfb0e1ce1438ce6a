CREATE SCHEMA IF NOT EXISTS ratelimit;
CREATE TABLE IF NOT EXISTS ratelimit.records_v1 (
  key bytea PRIMARY KEY, record bytea NOT NULL, expires_ms bigint NOT NULL
) WITH (fillfactor = 70);
ALTER TABLE ratelimit.records_v1 ALTER record SET STORAGE EXTERNAL;
CREATE INDEX IF NOT EXISTS records_v1_expires ON ratelimit.records_v1 (expires_ms);
CREATE TABLE IF NOT EXISTS ratelimit.catalog_v1 (
  key bytea PRIMARY KEY, name bytea NOT NULL, policies text NOT NULL,
  last_used_ms bigint NOT NULL, expires_ms bigint NOT NULL
);
INSERT INTO ratelimit.records_v1 VALUES
  ('rl1:api:772ddb448ed8:parts{1:a1:b}', '\x02e0a4eeb6b73301000000', 4102444800000),
  ('rl1:api:772ddb448ed8:{ada}', '\x01e8d7eab6b733030280d0eab6b73302e80701e8afcc7b', 4102444800000);
INSERT INTO ratelimit.catalog_v1 VALUES (
  '\xe676505fb32383a45d874d4aeda78621772ddb448ed8b53dcf39fe6d806e1373', 'api',
  'fixed 10/month; sliding 8/hour; bucket 6 + 1/day', 4102444800000, 4105209600000
);
