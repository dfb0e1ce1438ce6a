CREATE TABLE plans (name TEXT PRIMARY KEY, per_minute INTEGER NOT NULL, per_month INTEGER NOT NULL);
CREATE TABLE customers (id TEXT PRIMARY KEY, api_key TEXT UNIQUE NOT NULL, plan TEXT NOT NULL REFERENCES plans);

INSERT INTO plans VALUES ('free', 60, 1000), ('pro', 600, 100000);
INSERT INTO customers VALUES ('acme', 'key-of-acme', 'free');
