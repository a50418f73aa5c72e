// Generates migrations from TypeORM's entities, runs them, uses the tables and reverts them.
import assert from "node:assert/strict";
import { ArrayContains, DataSource, EntitySchema, ILike, JsonContains } from "typeorm";

function entities(isChanged) {
  const user = new EntitySchema({
    name: "user",
    columns: {
      id: { type: "int", primary: true, generated: true },
      email: { type: "varchar", unique: true, comment: "The login" },
      role: { type: "enum", enum: ["reader", "author", ...(isChanged ? ["editor"] : [])] },
      profile: { type: "jsonb", default: {} },
      credits: { type: "int", default: 0 },
      created: { type: "timestamptz", createDate: true },
      ...(isChanged && { rating: { type: "numeric", precision: 3, scale: 1, default: 2 } }),
    },
    checks: [{ expression: "credits >= 0" }],
    relations: { posts: { type: "one-to-many", target: "post", inverseSide: "by", cascade: true } },
  });
  const post = new EntitySchema({
    name: "post",
    columns: {
      id: { type: "uuid", primary: true, generated: "uuid" },
      title: { type: "text", nullable: !isChanged },
      tags: { type: "text", array: true },
    },
    indices: isChanged ? [{ columns: ["title"] }] : [],
    relations: { by: { type: "many-to-one", target: "user", onDelete: "CASCADE" } },
  });
  return [user, post];
}

function connect(options) {
  const url = `postgres://postgres@127.0.0.1:${process.env.PGPORT}/postgres`;
  return new DataSource({ type: "postgres", url, ...options }).initialize();
}

const difference = (db) => db.driver.createSchemaBuilder().log();
const migrations = [];

/** Does what `migration:generate` and `migration:run` do. Returns a new connection. */
async function migrate(name, entities) {
  const old = await connect({ entities });
  const { upQueries, downQueries } = await difference(old);
  await old.destroy();
  const runAll = (queries) => async (runner) => {
    for (const { query, parameters } of queries) await runner.query(query, parameters);
  };
  migrations.push(
    class {
      name = name;
      up = runAll(upQueries);
      down = runAll(downQueries.toReversed());
    },
  );
  const db = await connect({ entities, migrations });
  assert.equal((await db.runMigrations()).length, 1);
  assert.deepEqual((await difference(db)).upQueries, []);
  return db;
}

let db = await migrate("Create1700000000001", entities(false));
const users = db.getRepository("user");
const posts = [{ title: "One", tags: ["a", "b"] }, { title: "Two", tags: ["b"] }];
const { id } = await users.save({ email: "ada", role: "author", profile: { age: 36 }, posts });
for (const credits of [1, 5]) {
  await users.upsert({ email: "bob", role: "reader", credits }, ["email"]);
}
await assert.rejects(users.decrement({ id }, "credits", 1), { code: "23514" });
const earn = async (manager) => {
  const lock = { mode: "pessimistic_write" };
  const user = await manager.findOne("user", { where: { id }, lock });
  await manager.update("user", id, { credits: user.credits + 1 });
};
await Promise.all(Array.from({ length: 12 }, () => db.transaction(earn)));
assert.equal(await users.sum("credits"), 17);
const [found, count] = await users.findAndCount({
  where: {
    email: ILike("A%"),
    profile: JsonContains({ age: 36 }),
    posts: { tags: ArrayContains(["a"]) },
  },
  relations: { posts: true },
  take: 5,
});
assert.deepEqual([count, found[0].posts.map((post) => post.title)], [1, ["One"]]);
await db.destroy();

db = await migrate("Change1700000000002", entities(true));
assert.equal((await db.manager.findOneBy("user", { role: "author" })).rating, "2.0");
await db.manager.delete("user", id);
assert.equal(await db.manager.count("post"), 0);
await db.undoLastMigration();
await db.undoLastMigration();
const tables = await db.query("SELECT tablename FROM pg_tables WHERE schemaname = 'public'");
assert.deepEqual(tables, [{ tablename: "migrations" }]);
await db.destroy();
console.log("2 generated migrations run, leave no difference, and are reverted");
