databaseChangeLog:
  - changeSet:
      id: create
      author: synod
      changes:
        - createTable:
            tableName: users
            remarks: People who have an account
            columns:
              - column:
                  name: id
                  type: bigint
                  autoIncrement: true
                  constraints: {primaryKey: true}
              - column:
                  name: name
                  type: varchar(40)
                  constraints: {nullable: false, unique: true}
        - createTable:
            tableName: posts
            columns:
              - column: {name: author, type: bigint}
              - column: {name: written, type: datetime, defaultValueComputed: now()}
        - addForeignKeyConstraint:
            constraintName: by_user
            baseTableName: posts
            baseColumnNames: author
            referencedTableName: users
            referencedColumnNames: id
        - createSequence: {sequenceName: tickets, startValue: 100}
  - changeSet:
      id: fill
      author: synod
      changes:
        - insert: {tableName: users, columns: [column: {name: name, value: Ada}]}
        - insert: {tableName: posts, columns: [column: {name: author, valueNumeric: 1}]}
      rollback:
        - delete: {tableName: posts}
        - delete: {tableName: users}
  - changeSet:
      id: change
      author: synod
      preConditions:
        - columnExists: {tableName: users, columnName: name}
        - foreignKeyConstraintExists: {foreignKeyTableName: posts, foreignKeyName: by_user}
      changes:
        - renameColumn: {tableName: users, oldColumnName: name, newColumnName: login}
        - addColumn:
            tableName: users
            columns: [column: {name: active, type: boolean, defaultValueBoolean: true}]
        - createIndex: {tableName: posts, indexName: by_author, columns: [column: {name: author}]}
        - createView: {viewName: logins, selectQuery: SELECT login FROM users WHERE active}
