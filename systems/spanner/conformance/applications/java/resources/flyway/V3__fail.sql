CREATE TABLE drafts (id int PRIMARY KEY);
INSERT INTO drafts VALUES (1), (1);
