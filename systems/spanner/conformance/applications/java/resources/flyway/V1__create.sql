CREATE TABLE users (id bigserial PRIMARY KEY, name varchar(40) NOT NULL);
CREATE TABLE posts (id uuid PRIMARY KEY, author bigint REFERENCES users, body jsonb);
INSERT INTO users (name) VALUES ('Ada'), ('Bob');
