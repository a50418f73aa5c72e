-- Tables, keys, indexes, sequences, a view and comments, in the schema public.
CREATE SEQUENCE invoice_numbers START 1000 INCREMENT 10;
CREATE TABLE customers (
  id serial PRIMARY KEY,
  email varchar(80) NOT NULL UNIQUE,
  "Full Name" text,
  tags text[] NOT NULL DEFAULT '{}',
  profile jsonb,
  address inet,
  token uuid,
  photo bytea,
  born date,
  is_active boolean DEFAULT true
);
CREATE TABLE orders (
  id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  customer int NOT NULL REFERENCES customers ON DELETE CASCADE,
  invoice int DEFAULT nextval('invoice_numbers'),
  total numeric(10, 2) CHECK (total >= 0),
  weight double precision,
  placed timestamptz NOT NULL DEFAULT '2024-01-01 00:00+00',
  delay interval
);
CREATE TABLE visits (customer int, at timestamp(3) DEFAULT now(), country char(2));
CREATE INDEX recent_orders ON orders (customer, placed DESC) WHERE total > 0;
CREATE UNIQUE INDEX customers_by_email ON customers (lower(email));
CREATE VIEW spending AS
  SELECT c.email, sum(o.total) AS total FROM customers c LEFT JOIN orders o ON o.customer = c.id
  GROUP BY c.email;
COMMENT ON TABLE customers IS 'People who have an account';
COMMENT ON COLUMN orders.total IS 'In euros, with tax';
INSERT INTO customers (email, "Full Name", tags, profile, address, token, photo, born) VALUES
  ('zoe@example.org', E'Zoë\tO''Neil\n\\', '{a,"b c",NULL}', '{"likes": [1, "tea"]}', '10.0.0.1/8',
   'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11', '\x00ff5c', '1990-02-28'),
  ('li@example.org', NULL, DEFAULT, NULL, NULL, NULL, NULL, NULL);
INSERT INTO orders (customer, total, weight, delay)
  SELECT 1 + n % 2, n * 1.25, n / 7::float8, n * interval '90 minutes'
  FROM generate_series(1, 500) n;
INSERT INTO visits VALUES (1, '2024-03-01 12:00:00.125', 'de'), (NULL, 'infinity', 'x');
