ALTER TABLE users ADD email text;
UPDATE users SET email = lower(name) || '@example.org';
ALTER TABLE users ALTER email SET NOT NULL, ADD UNIQUE (email);
CREATE INDEX ON posts (author);
