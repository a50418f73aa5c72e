CREATE TABLE sites (id int PRIMARY KEY, name text, parent int)
CREATE TABLE loads (site int, day date, amount numeric(6, 1), PRIMARY KEY (site, day))
CREATE INDEX ON loads (amount)
INSERT INTO sites VALUES (1, 'root', NULL), (2, 'east', 1), (3, 'west', 1), (4, NULL, 2)
INSERT INTO loads VALUES (2, '2012-10-08', 1.5), (2, '2012-10-09', NULL), (3, '2012-10-08', 4), (9, '2012-10-10', 4)

-- Order and limits
SELECT * FROM sites ORDER BY name
SELECT id, name AS n FROM sites ORDER BY n DESC NULLS LAST LIMIT 2 OFFSET 1
SELECT id FROM sites ORDER BY -id FETCH FIRST 2 ROWS ONLY
SELECT * FROM loads WHERE site = 2 ORDER BY day DESC LIMIT 1
SELECT amount FROM loads WHERE amount > 1.45 AND amount <= 4 ORDER BY amount DESC
SELECT id FROM sites WHERE id > 1.5 AND id < 3000000000 LIMIT ALL
SELECT DISTINCT amount FROM loads
SELECT DISTINCT ON (site) site, day FROM loads ORDER BY site, day DESC
SELECT id FROM sites LIMIT -1
SELECT DISTINCT name FROM sites ORDER BY id

-- Joins
SELECT name, amount FROM sites JOIN loads ON site = id
SELECT id, amount FROM sites LEFT JOIN loads ON site = id AND amount > 2
SELECT id, amount FROM sites LEFT JOIN loads ON site = id WHERE amount IS NULL
SELECT id, site FROM sites FULL JOIN loads ON site = id
SELECT * FROM (SELECT id AS site, name FROM sites) s RIGHT JOIN loads USING (site)
SELECT * FROM (SELECT id AS site FROM sites) s NATURAL FULL JOIN loads
SELECT a.id, b.id FROM sites a, sites b WHERE a.id < b.parent
SELECT id, top.amount FROM sites, LATERAL (SELECT max(amount) AS amount FROM loads WHERE site = id) top
SELECT id FROM sites a, sites b
SELECT sites.id FROM sites s

-- Groups
SELECT count(*), count(amount), count(DISTINCT amount), sum(amount), avg(amount), min(day), max(site) FROM loads
SELECT count(*), sum(id), avg(id), max(name) FROM sites WHERE false
SELECT site, sum(amount) FROM loads GROUP BY site HAVING count(*) = 1 ORDER BY sum(amount), 1
SELECT id, name, count(site) FROM sites LEFT JOIN loads ON site = id GROUP BY id
SELECT id % 2 AS odd, string_agg(name, ',' ORDER BY id DESC), array_agg(parent ORDER BY id) FROM sites GROUP BY odd ORDER BY 1
SELECT count(*) FILTER (WHERE amount > 2), bool_and(amount > 1) FROM loads
SELECT name, count(*) FROM sites
SELECT id FROM sites WHERE count(*) > 1

-- Subqueries and sets
SELECT id, (SELECT sum(amount) FROM loads WHERE site = id) FROM sites
SELECT id FROM sites WHERE id NOT IN (SELECT parent FROM sites)
SELECT id FROM sites s WHERE NOT EXISTS (SELECT 1 FROM sites WHERE parent = s.id)
SELECT id FROM sites WHERE id >= ALL (SELECT site FROM loads WHERE site < 9) OR id = ANY (SELECT 1)
SELECT id FROM sites WHERE (id, parent) IN ((2, 1), (4, 1))
SELECT site, day FROM loads WHERE (site, day) > (2, '2012-10-08')
SELECT (SELECT id FROM sites)
SELECT id FROM sites UNION SELECT site FROM loads ORDER BY 1 DESC
SELECT site FROM loads EXCEPT ALL SELECT id FROM sites
SELECT parent FROM sites INTERSECT SELECT NULL::int
SELECT 1 UNION ALL SELECT 2.5
SELECT 1 UNION SELECT 1, 2
VALUES (1, 'a'), (2, NULL)
SELECT n, n * n FROM generate_series(5, 1, -2) AS n
WITH totals AS (SELECT site, sum(amount) AS total FROM loads GROUP BY site) SELECT site FROM totals WHERE total = (SELECT max(total) FROM totals)
WITH RECURSIVE path (id, depth) AS (SELECT 4, 0 UNION ALL SELECT parent, depth + 1 FROM sites JOIN path USING (id)) SELECT * FROM path
SELECT * FROM sites WHERE id = 1 FOR UPDATE
DROP TABLE sites, loads
