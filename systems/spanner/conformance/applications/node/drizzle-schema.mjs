import { relations } from "drizzle-orm";
import * as pg from "drizzle-orm/pg-core";

const isChanged = process.env.SCHEMA_VERSION === "2";

export const role = pg.pgEnum("role", ["reader", "author", ...(isChanged ? ["editor"] : [])]);
export const users = pg.pgTable("users", {
  id: pg.integer().primaryKey().generatedAlwaysAsIdentity(),
  email: pg.varchar({ length: isChanged ? 80 : 40 }).notNull().unique(),
  role: role().default("reader"),
  profile: pg.jsonb(),
  credits: pg.integer().notNull().default(0),
  created: pg.timestamp({ withTimezone: true }).defaultNow(),
  ...(isChanged && { rating: pg.real().default(2.5) }),
});
export const posts = pg.pgTable(
  "posts",
  {
    id: pg.uuid().primaryKey().defaultRandom(),
    author: pg.integer().references(() => users.id, { onDelete: "cascade" }),
    title: pg.text(),
    tags: pg.text().array(),
  },
  (table) => [pg.index("by_title").on(table.title)],
);
export const ofUsers = relations(users, ({ many }) => ({ posts: many(posts) }));
export const ofPosts = relations(posts, ({ one }) => ({
  user: one(users, { fields: [posts.author], references: [users.id] }),
}));
