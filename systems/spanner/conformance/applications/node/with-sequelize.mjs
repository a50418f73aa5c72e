// Creates, uses, alters and drops the tables of Sequelize's models.
import assert from "node:assert/strict";
import { DataTypes, Op, Sequelize, UniqueConstraintError } from "sequelize";

const url = `postgres://postgres@127.0.0.1:${process.env.PGPORT}/postgres`;
const db = new Sequelize(url, { logging: false });
const User = db.define("user", {
  email: { type: DataTypes.STRING, allowNull: false, unique: true },
  role: { type: DataTypes.ENUM("reader", "author"), defaultValue: "reader" },
  profile: DataTypes.JSONB,
  credits: { type: DataTypes.INTEGER, defaultValue: 0, comment: "In cents" },
});
const Post = db.define(
  "post",
  {
    id: { type: DataTypes.UUID, defaultValue: DataTypes.UUIDV4, primaryKey: true },
    title: DataTypes.TEXT,
    tags: DataTypes.ARRAY(DataTypes.TEXT),
  },
  { paranoid: true, indexes: [{ fields: ["title"] }] },
);
User.hasMany(Post, { onDelete: "CASCADE" });
await db.sync();

const posts = [{ title: "One", tags: ["a", "b"] }, { title: "Two", tags: ["b"] }];
const ada = await User.create(
  { email: "ada", role: "author", profile: { city: "London" }, posts },
  { include: Post },
);
await assert.rejects(User.create({ email: "ada" }), UniqueConstraintError);
// This creates a temporary function in PL/pgSQL.
const [, isCreated] = await User.findOrCreate({ where: { email: "bob" } });
assert(isCreated);
await User.upsert({ email: "bob", credits: 5 });
const earn = async (transaction) => {
  const user = await User.findByPk(ada.id, { transaction, lock: true });
  await user.update({ credits: user.credits + 1 }, { transaction });
};
await Promise.all(Array.from({ length: 12 }, () => db.transaction(earn)));
assert.equal(await User.sum("credits"), 17);

const { count, rows } = await User.findAndCountAll({
  where: { profile: { city: { [Op.iLike]: "lon%" } } },
  include: { model: Post, where: { tags: { [Op.contains]: ["a"] } } },
  order: [["role", "DESC"]],
  limit: 5,
});
assert.deepEqual([count, rows[0].posts.map((post) => post.title)], [1, ["One"]]);
await Post.destroy({ where: { title: "Two" } });
assert.deepEqual([await Post.count(), await Post.count({ paranoid: false })], [1, 2]);

const schema = db.getQueryInterface();
await schema.addColumn("users", "age", DataTypes.SMALLINT);
await schema.changeColumn("users", "age", { type: DataTypes.BIGINT, defaultValue: 1 });
await schema.renameColumn("users", "age", "years");
const columns = await schema.describeTable("users");
assert.equal(columns.years.type, "BIGINT");
assert.equal(columns.credits.comment, "In cents");
assert.deepEqual(columns.role.special, ["reader", "author"]);
User.getAttributes().role.type.values.push("editor");
await db.sync({ alter: true });
assert.equal((await schema.describeTable("users")).years, undefined);
assert.deepEqual(await User.update({ role: "editor" }, { where: { email: "bob" } }), [1]);
await ada.destroy();
assert.equal(await Post.count({ paranoid: false }), 0);
await db.drop({});
await schema.dropAllEnums({});
assert.deepEqual(await schema.showAllTables(), []);
await db.close();
console.log("models are created, queried, altered and dropped");
