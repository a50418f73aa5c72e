-- A session of psql. session.out has what PostgreSQL 15 prints for it, without trailing spaces.
\pset format aligned
\pset tuples_only off
\set QUIET off
CREATE TABLE owners (id serial PRIMARY KEY, name varchar(20) NOT NULL UNIQUE);
CREATE TABLE accounts (
  id bigint PRIMARY KEY,
  owner int NOT NULL REFERENCES owners,
  balance numeric(10, 2) DEFAULT 0 CHECK (balance >= 0.00),
  opened date
);
CREATE INDEX ON accounts (owner);
INSERT INTO owners (name) VALUES ('north'), ('süd') RETURNING *;
COPY accounts FROM STDIN;
1	1	100.5	2012-10-08
2	1	0	\N
3	2	7	2013-08-01
\.
BEGIN;
UPDATE accounts SET balance = balance - 30 WHERE id = 1;
UPDATE accounts SET balance = balance + 30 WHERE id = 3;
COMMIT;
SELECT name, count(*), sum(balance), min(opened)
FROM owners JOIN accounts ON owner = owners.id GROUP BY name ORDER BY name;

\set ON_ERROR_STOP off
BEGIN;
UPDATE accounts SET balance = balance - 1000 WHERE id = 1;
\echo :SQLSTATE
SELECT 1;
\echo :SQLSTATE
COMMIT;
\set ON_ERROR_ROLLBACK on
BEGIN;
INSERT INTO owners VALUES (7, 'north');
\echo :SQLSTATE
DELETE FROM accounts WHERE id = 2;
COMMIT;
\set ON_ERROR_STOP on

COPY (SELECT * FROM accounts ORDER BY id) TO STDOUT (FORMAT csv, HEADER);
\dt
\d accounts
DROP TABLE accounts, owners;
