CREATE SCHEMA shop;
CREATE EXTENSION "uuid-ossp";
CREATE TYPE shop.size AS ENUM ('small', 'large');
CREATE DOMAIN shop.price int NOT NULL DEFAULT 5 CHECK (VALUE > 0);
CREATE TABLE shop.items (
    id serial PRIMARY KEY,
    size shop.size,
    price shop.price,
    doubled int GENERATED ALWAYS AS (price * 2) STORED
);
CREATE UNIQUE INDEX ON shop.items (size) INCLUDE (price);
COMMENT ON TABLE shop.items IS 'for sale';
CREATE VIEW shop.large AS SELECT * FROM shop.items WHERE size = 'large';
INSERT INTO shop.items (size, price) VALUES ('large', 7);
CREATE USER clerk;
GRANT USAGE ON SCHEMA shop TO clerk;
GRANT SELECT ON shop.large TO clerk;
CREATE USER former;
DROP USER former;
CREATE DATABASE other;
ALTER DATABASE other SET default_transaction_isolation = 'read committed';
