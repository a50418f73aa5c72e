// Generates and runs migrations with drizzle-kit, queries with Drizzle, and pushes a schema.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { arrayContains, count, eq, sum } from "drizzle-orm";
import { drizzle } from "drizzle-orm/node-postgres";
import { migrate } from "drizzle-orm/node-postgres/migrator";
import * as schema from "./drizzle-schema.mjs";

const url = `postgres://postgres@127.0.0.1:${process.env.PGPORT}/postgres`;
const SCHEMA = "--schema=drizzle-schema.mjs";
const { users, posts } = schema;

function kit(version, ...words) {
  const env = { ...process.env, SCHEMA_VERSION: version };
  const program = "node_modules/.bin/drizzle-kit";
  return execFileSync(program, [...words, "--dialect=postgresql"], { env, encoding: "utf8" });
}

const db = drizzle(url, { schema });
kit(1, "generate", SCHEMA);
await migrate(db, { migrationsFolder: "drizzle" });

const [ada] = await db.insert(users).values({ email: "ada", profile: { age: 36 } }).returning();
await db.insert(posts).values([
  { author: ada.id, title: "One", tags: ["a", "b"] },
  { author: ada.id, title: "Two", tags: ["b"] },
]);
for (const credits of [1, 5]) {
  const conflict = { target: users.email, set: { credits } };
  await db.insert(users).values({ email: "bob", credits }).onConflictDoUpdate(conflict);
}
const isAda = eq(users.id, ada.id);
const earn = async (transaction) => {
  const [user] = await transaction.select().from(users).where(isAda).for("update");
  await transaction.update(users).set({ credits: user.credits + 1 }).where(isAda);
};
await Promise.all(Array.from({ length: 12 }, () => db.transaction(earn)));
assert.deepEqual(await db.select({ total: sum(users.credits) }).from(users), [{ total: "17" }]);
const found = await db.query.users.findMany({
  columns: { profile: true },
  with: { posts: { columns: { title: true }, where: arrayContains(posts.tags, ["a"]) } },
  orderBy: users.email,
});
assert.deepEqual(found, [
  { profile: { age: 36 }, posts: [{ title: "One" }] },
  { profile: null, posts: [] },
]);

kit(2, "generate", SCHEMA);
await migrate(db, { migrationsFolder: "drizzle" });
await db.update(users).set({ role: "editor" }).where(isAda);
assert.match(kit(2, "push", SCHEMA, `--url=${url}`), /No changes detected/);
kit(2, "pull", "--out=pulled", `--url=${url}`);
assert.match(readFileSync("pulled/schema.ts", "utf8"), /rating: real\(\)\.default\(2\.5\)/);
await db.delete(users).where(isAda);
assert.deepEqual(await db.select({ count: count() }).from(posts), [{ count: 0 }]);

// Drizzle has no migrations back, but it can push an older schema.
assert.match(kit(1, "push", SCHEMA, `--url=${url}`, "--force"), /Changes applied/);
assert.equal("rating" in (await db.execute("SELECT * FROM users")).rows[0], false);
await db.$client.end();
console.log("2 generated migrations run, leave no difference, and one is pushed back");
