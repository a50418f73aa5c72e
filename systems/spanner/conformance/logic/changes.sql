CREATE TABLE parents (id serial PRIMARY KEY, code varchar(3) NOT NULL UNIQUE, size int DEFAULT 5 CHECK (size > 0))
CREATE TABLE children (parent int REFERENCES parents ON DELETE CASCADE, friend varchar(3) REFERENCES parents (code) ON UPDATE CASCADE ON DELETE SET NULL)

-- Inserts and constraints
INSERT INTO parents (code) VALUES ('a'), ('b'), ('c') RETURNING *
INSERT INTO parents VALUES (10, 'a', 1)
INSERT INTO parents VALUES (1, 'x', 1)
INSERT INTO parents VALUES (10, NULL, 1)
INSERT INTO parents VALUES (10, 'long', 1)
INSERT INTO parents VALUES (10, 'x', 0)
INSERT INTO parents VALUES (10, 'x', 1), (11, 'x', 1)
INSERT INTO parents VALUES (10, 'x', NULL), (11, 'y', DEFAULT) RETURNING size
INSERT INTO parents VALUES (12, 'z', 1, 1)
INSERT INTO parents VALUES (12, 'a', 1) ON CONFLICT DO NOTHING
INSERT INTO parents VALUES (12, 'a', 2) ON CONFLICT (code) DO UPDATE SET size = parents.size + excluded.size RETURNING *
INSERT INTO parents VALUES (1, 'q', 2) ON CONFLICT (id) DO UPDATE SET size = 1 WHERE parents.size > 100
INSERT INTO parents VALUES (20, 'q', 2), (20, 'r', 3) ON CONFLICT (id) DO UPDATE SET size = 1
INSERT INTO parents VALUES (20, 'q', 2) ON CONFLICT (size) DO NOTHING
INSERT INTO children VALUES (1, 'b'), (1, 'b'), (2, 'c'), (NULL, NULL)
INSERT INTO children VALUES (99, NULL)
INSERT INTO children SELECT * FROM children WHERE parent = 2

-- Updates and deletions
UPDATE parents SET id = id + 100 WHERE id >= 10 RETURNING id
UPDATE parents SET size = id, code = size WHERE id = 111 RETURNING *
UPDATE parents SET id = 50 WHERE id = 1
UPDATE parents SET code = 'c' WHERE id = 1
UPDATE parents SET code = 'B' WHERE code = 'b'
UPDATE parents SET size = 9 FROM children WHERE parent = id AND friend = 'B' RETURNING id, size
DELETE FROM parents WHERE code = 'c'
SELECT * FROM children
DELETE FROM parents USING children WHERE parent = id AND friend IS NULL RETURNING id
SELECT * FROM children

-- Transactions
BEGIN
DELETE FROM children
SAVEPOINT first
INSERT INTO children VALUES (1, 'a')
SAVEPOINT second
SELECT 1 / 0
SELECT 1
ROLLBACK TO second
SELECT * FROM children
ROLLBACK TO first
SELECT * FROM children
ROLLBACK TO second
COMMIT
SELECT * FROM children
BEGIN READ ONLY
DELETE FROM children
ROLLBACK
SAVEPOINT outside

-- Changes of the schema are transactions too
BEGIN
TRUNCATE children
ALTER TABLE parents ADD COLUMN note text NOT NULL DEFAULT 'none'
CREATE TABLE undone (id int)
SELECT * FROM parents
ROLLBACK
SELECT * FROM undone
SELECT * FROM parents JOIN children ON parent = id
TRUNCATE parents
DROP TABLE parents
CREATE TABLE parents (id int)
CREATE TABLE IF NOT EXISTS parents (id int)
CREATE UNIQUE INDEX ON children (parent)
ALTER TABLE children ALTER COLUMN parent SET NOT NULL
ALTER TABLE children ADD CHECK (parent > 1)
ALTER TABLE children RENAME COLUMN friend TO other
ALTER TABLE children DROP COLUMN parent
ALTER TABLE children ADD COLUMN id bigserial PRIMARY KEY
SELECT * FROM children WHERE id > 0 AND other IS NULL
ALTER TABLE parents ALTER COLUMN size TYPE numeric(5, 1)
ALTER TABLE parents RENAME TO elders
CREATE UNIQUE INDEX lower_codes ON elders (lower(code)) WHERE size > 0
INSERT INTO elders VALUES (7, 'A', 1)
DROP INDEX lower_codes
CREATE VIEW large AS SELECT id, size FROM elders WHERE size > 5
SELECT * FROM large
DROP TABLE children
DROP TABLE elders
SELECT column_name::text, data_type::text, is_nullable::text FROM information_schema.columns WHERE table_name = 'elders' ORDER BY ordinal_position
DROP TABLE elders CASCADE
SELECT * FROM large

-- Sequences and settings
CREATE SEQUENCE numbers START 5 INCREMENT 2 MAXVALUE 8
SELECT currval('numbers')
SELECT nextval('numbers'), nextval('numbers'), currval('numbers')
SELECT nextval('numbers')
DROP SEQUENCE numbers
SET statement_timeout = 90000
SHOW statement_timeout
BEGIN; SET LOCAL statement_timeout = '20ms'
SELECT pg_sleep(10)
ROLLBACK
SHOW statement_timeout
SET no_such_setting = 1
