// Derives a GraphQL API from a schema, and serves two tenants whom row policies keep apart.
import assert from "node:assert/strict";
import { graphql } from "graphql";
import pg from "pg";
import { createPostGraphileSchema, withPostGraphileContext } from "postgraphile";

const pool = new pg.Pool();
await pool.query(`
  CREATE SCHEMA blog;
  CREATE TYPE blog.state AS ENUM ('draft', 'published');
  CREATE TABLE blog.author (id serial PRIMARY KEY, name text NOT NULL UNIQUE);
  CREATE TABLE blog.post (
    id serial PRIMARY KEY,
    author_id int NOT NULL REFERENCES blog.author,
    body text NOT NULL,
    tags text[] NOT NULL DEFAULT '{}',
    state blog.state NOT NULL DEFAULT 'draft',
    created timestamptz NOT NULL DEFAULT now()
  );
  COMMENT ON TABLE blog.post IS 'A text of one author.';
  CREATE FUNCTION blog.post_summary(post blog.post) RETURNS text
    LANGUAGE sql STABLE AS 'SELECT left(post.body, 4)';
  CREATE FUNCTION blog.search_posts(words text) RETURNS SETOF blog.post LANGUAGE sql STABLE
    AS 'SELECT * FROM blog.post WHERE to_tsvector(body) @@ plainto_tsquery(words)';
  CREATE ROLE visitor;
  GRANT USAGE ON SCHEMA blog TO visitor;
  GRANT ALL ON ALL TABLES IN SCHEMA blog TO visitor;
  GRANT USAGE ON ALL SEQUENCES IN SCHEMA blog TO visitor;
  ALTER TABLE blog.post ENABLE ROW LEVEL SECURITY;
  CREATE POLICY published ON blog.post FOR SELECT USING (state = 'published');
  CREATE POLICY own ON blog.post USING (author_id = current_setting('blog.author')::int);
  INSERT INTO blog.author (name) VALUES ('first'), ('second');
`);

try {
  const schema = await createPostGraphileSchema(pool, "blog");
  assert.equal(schema.getType("Post").description, "A text of one author.");
  const request = (author, query) => {
    const options = { pgPool: pool, pgSettings: { role: "visitor", "blog.author": author } };
    return withPostGraphileContext(options, (context) => graphql(schema, query, null, context));
  };
  const ask = async (author, query) => {
    const { data, errors } = await request(author, query);
    assert.equal(errors, undefined);
    return JSON.parse(JSON.stringify(data));
  };
  const create = (author, body) =>
    `mutation { createPost(input: {post: {authorId: ${author}, body: "${body}", tags: ["a"]}}) {
      post { id } } }`;

  const { id } = (await ask(1, create(1, "Cats are sleeping"))).createPost.post;
  await ask(2, create(2, "Dogs bark"));
  assert.match((await request(2, create(1, "Forged"))).errors[0].message, /row-level security/);
  const list = `{ allPosts(orderBy: ID_ASC, first: 10) {
    totalCount nodes { summary tags authorByAuthorId { name } } } }`;
  const own = { summary: "Dogs", tags: ["a"], authorByAuthorId: { name: "second" } };
  assert.deepEqual((await ask(2, list)).allPosts, { totalCount: 1, nodes: [own] });
  const patch = `{id: ${id}, postPatch: {state: PUBLISHED}}`;
  await ask(1, `mutation { updatePostById(input: ${patch}) { post { state } } }`);
  assert.equal((await ask(2, list)).allPosts.totalCount, 2);
  const found = await ask(2, '{ searchPosts(words: "cat") { nodes { id } } }');
  assert.deepEqual(found.searchPosts.nodes, [{ id }]);
  const remove = `mutation { deletePostById(input: {id: ${id}}) { deletedPostId } }`;
  assert.match((await request(2, remove)).errors[0].message, /No values were deleted/);
  await ask(1, remove);
} finally {
  await pool.query("DROP SCHEMA blog CASCADE; DROP ROLE visitor");
  await pool.end();
}
console.log("two tenants read and change only what their policies allow");
