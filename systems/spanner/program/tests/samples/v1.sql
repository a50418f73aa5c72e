CREATE TABLE owners (id serial PRIMARY KEY, name varchar(20) NOT NULL UNIQUE);
CREATE TABLE accounts (id bigint PRIMARY KEY, owner int REFERENCES owners, balance numeric(10, 2) DEFAULT 0 CHECK (balance >= 0));
CREATE INDEX ON accounts (owner);
CREATE TABLE kinds (a boolean, b smallint, c double precision, d bytea, e char(2), f timestamptz, g uuid);
INSERT INTO kinds VALUES (true, -2, 1.5, '\x00ff', 'xy', '2012-10-08 12:00+00', '00000000-0000-0000-0000-000000000007');
INSERT INTO owners (name) VALUES ('north'), ('south');
INSERT INTO accounts VALUES (1, 1, 100.5), (2, 1, 0), (3, 2, 7);
ALTER TABLE accounts SPLIT AT VALUES (3);
-- The checkpoint is from here.
ALTER TABLE accounts ADD COLUMN opened date;
BEGIN;
UPDATE accounts SET balance = balance - 30, opened = '2012-10-08' WHERE id = 1;
UPDATE accounts SET balance = balance + 30 WHERE id = 3;
DELETE FROM accounts WHERE id = 2;
COMMIT;
