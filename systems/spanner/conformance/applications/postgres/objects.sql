-- The other usual objects, on top of tables.sql.
-- Synod says in a notice that a gin index has no entries.
SET client_min_messages = warning;
CREATE SCHEMA store;
CREATE TYPE store.state AS ENUM ('new', 'paid', 'shipped');
CREATE DOMAIN store.quantity AS int NOT NULL DEFAULT 1 CHECK (VALUE > 0);
CREATE TABLE store.items (
  "order" bigint REFERENCES orders DEFERRABLE INITIALLY DEFERRED,
  line smallint,
  state store.state NOT NULL DEFAULT 'new',
  quantity store.quantity,
  price numeric(8, 2),
  amount numeric GENERATED ALWAYS AS (quantity * price) STORED,
  PRIMARY KEY ("order", line)
);
CREATE INDEX items_by_state ON store.items (state) INCLUDE (price);
CREATE INDEX customers_by_prefix ON customers (email varchar_pattern_ops);
CREATE INDEX customers_by_profile ON customers USING gin (profile);
CREATE TABLE store.events (day date NOT NULL, note text) PARTITION BY RANGE (day);
CREATE TABLE store.events_2024 PARTITION OF store.events
  FOR VALUES FROM ('2024-01-01') TO ('2025-01-01');
CREATE TABLE store.events_other PARTITION OF store.events DEFAULT;
CREATE FUNCTION with_tax(net numeric, rate numeric DEFAULT 0.2) RETURNS numeric
  LANGUAGE sql IMMUTABLE AS 'SELECT round(net * (1 + rate), 2)';
CREATE FUNCTION store.log_order() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  INSERT INTO store.events VALUES (NEW.placed::date, TG_OP || ' ' || NEW.id);
  RETURN NEW;
END $$;
CREATE TRIGGER log_order AFTER INSERT OR UPDATE OF total ON orders
  FOR EACH ROW EXECUTE FUNCTION store.log_order();
CREATE CONSTRAINT TRIGGER log_number AFTER UPDATE OF id ON orders DEFERRABLE INITIALLY DEFERRED
  FOR EACH ROW EXECUTE FUNCTION store.log_order();
CREATE TABLE store.codes (code text, label text COLLATE "C") WITH (fillfactor = 70);
CREATE INDEX codes_by_bytes ON store.codes (code COLLATE "C" DESC, lower(label) COLLATE "POSIX");
CREATE VIEW store.quantities AS SELECT array_agg(quantity) AS quantities FROM store.items;
INSERT INTO store.items VALUES (1, 1, 'paid', 3, 2.50), (1, 2, DEFAULT, DEFAULT, 9.99);
INSERT INTO store.events VALUES ('2023-12-31', 'opened');
UPDATE orders SET total = with_tax(total) WHERE id <= 3;
CREATE MATERIALIZED VIEW store.sales AS
  SELECT state, sum(amount) AS amount FROM store.items GROUP BY state;
GRANT USAGE ON SCHEMA store TO PUBLIC;
GRANT SELECT ON store.items TO PUBLIC;
