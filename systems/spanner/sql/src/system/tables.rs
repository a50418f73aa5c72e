//! The layouts of the system's tables. They have PostgreSQL's OIDs, and those of its columns that
//! clients read.

use super::{SystemTable, rows};

pub static TABLES: &[SystemTable] = &[
    SystemTable {
        oid: 1259,
        name: "pg_class",
        layout: "oid:oid relname:name relnamespace:oid reltype:oid=0 reloftype:oid=0 \
            relowner:oid=10 relam:oid reltablespace:oid=0 relpages:int4=0 \
            reltuples:float4=-1 reltoastrelid:oid=0 relhasindex:bool relisshared:bool=f \
            relpersistence:char=p relkind:char relnatts:int2 relchecks:int2 \
            relhasrules:bool=f relhastriggers:bool relhassubclass:bool=f \
            relrowsecurity:bool=f relforcerowsecurity:bool=f relispopulated:bool=t \
            relreplident:char=d relispartition:bool=f relacl:_text=~ reloptions:_text=~ \
            relpartbound:text=~",
        source: rows::classes,
    },
    SystemTable {
        oid: 1249,
        name: "pg_attribute",
        layout: "attrelid:oid attname:name atttypid:oid attstattarget:int4=-1 attlen:int2 \
            attnum:int2 attndims:int4=0 atttypmod:int4 attstorage:char=p \
            attcompression:char= attnotnull:bool atthasdef:bool attidentity:char \
            attgenerated:char= attisdropped:bool attislocal:bool=t attinhcount:int4=0 \
            attcollation:oid attacl:_text=~ attoptions:_text=~ attfdwoptions:_text=~",
        source: rows::attributes,
    },
    SystemTable {
        oid: 2604,
        name: "pg_attrdef",
        layout: "adrelid:oid adnum:int2 adbin:text",
        source: rows::defaults,
    },
    SystemTable {
        oid: 2610,
        name: "pg_index",
        layout: "indexrelid:oid indrelid:oid indnatts:int2 indnkeyatts:int2 indisunique:bool \
            indnullsnotdistinct:bool=f indisprimary:bool indisexclusion:bool=f \
            indimmediate:bool=t indisclustered:bool=f indisvalid:bool=t indisready:bool=t \
            indislive:bool=t indisreplident:bool=f indkey:int2vector indcollation:oidvector \
            indclass:oidvector indoption:int2vector indexprs:text indpred:text",
        source: rows::indexes,
    },
    SystemTable {
        oid: 2606,
        name: "pg_constraint",
        layout: "oid:oid conname:name connamespace:oid=2200 contype:char condeferrable:bool \
            condeferred:bool convalidated:bool=t conrelid:oid contypid:oid=0 conindid:oid \
            conparentid:oid=0 confrelid:oid confupdtype:char confdeltype:char \
            confmatchtype:char conislocal:bool=t coninhcount:int4=0 conkey:_int2 \
            confkey:_int2 conbin:text",
        source: rows::constraints,
    },
    SystemTable {
        oid: 1247,
        name: "pg_type",
        layout: "oid:oid typname:name typnamespace:oid=11 typowner:oid=10 typlen:int2 \
            typtype:char typcategory:char typispreferred:bool typisdefined:bool=t \
            typdelim:char=, typrelid:oid=0 typelem:oid typarray:oid typinput:text \
            typnotnull:bool=f typbasetype:oid=0 typtypmod:int4=-1 typndims:int4=0 \
            typcollation:oid typdefault:text=~ typacl:_text=~",
        source: rows::types,
    },
    SystemTable {
        oid: 2615,
        name: "pg_namespace",
        layout: "oid:oid nspname:name nspowner:oid=10 nspacl:_text=~",
        source: rows::schemas,
    },
    SystemTable {
        oid: 2224,
        name: "pg_sequence",
        layout: "seqrelid:oid seqtypid:oid seqstart:int8 seqincrement:int8 seqmax:int8 \
            seqmin:int8 seqcache:int8 seqcycle:bool",
        source: rows::sequences,
    },
    SystemTable {
        oid: 2608,
        name: "pg_depend",
        layout: "classid:oid=1259 objid:oid objsubid:int4=0 refclassid:oid=1259 refobjid:oid \
            refobjsubid:int4 deptype:char",
        source: rows::dependencies,
    },
    SystemTable {
        oid: 2601,
        name: "pg_am",
        layout: "oid:oid amname:name amtype:char",
        source: rows::access_methods,
    },
    SystemTable {
        oid: 1262,
        name: "pg_database",
        layout: "oid:oid=5 datname:name=postgres datdba:oid=10 encoding:int4=6 \
            datlocprovider:char=c datistemplate:bool=f datallowconn:bool=t \
            datconnlimit:int4=-1 dattablespace:oid=1663 datcollate:text=C.UTF-8 \
            datctype:text=C.UTF-8 daticulocale:text=~ datacl:_text=~",
        source: rows::one,
    },
    SystemTable {
        oid: 1213,
        name: "pg_tablespace",
        layout: "oid:oid=1663 spcname:name=pg_default spcowner:oid=10",
        source: rows::one,
    },
    SystemTable {
        oid: 3456,
        name: "pg_collation",
        layout: "oid:oid=100 collname:name=default collnamespace:oid=11",
        source: rows::one,
    },
    SystemTable {
        oid: 12000,
        name: "pg_roles",
        layout: "rolname:name=postgres rolsuper:bool=t rolinherit:bool=t rolcreaterole:bool=f \
            rolcreatedb:bool=f rolcanlogin:bool=t rolreplication:bool=f rolconnlimit:int4=-1 \
            rolvaliduntil:timestamptz=~ rolbypassrls:bool=t oid:oid=10",
        source: rows::one,
    },
    SystemTable {
        oid: 12001,
        name: "pg_settings",
        layout: "name:text setting:text",
        source: rows::settings,
    },
    SystemTable {
        oid: 12002,
        name: "pg_tables",
        layout: "schemaname:name=public tablename:name tableowner:name=postgres tablespace:name=~ \
            hasindexes:bool",
        source: rows::table_names,
    },
    SystemTable {
        oid: 12003,
        name: "pg_views",
        layout: "schemaname:name=public viewname:name viewowner:name=postgres definition:text",
        source: rows::view_texts,
    },
    SystemTable {
        oid: 12004,
        name: "pg_indexes",
        layout: "schemaname:name=public tablename:name indexname:name tablespace:name=~ \
            indexdef:text",
        source: rows::index_texts,
    },
    SystemTable {
        oid: 13001,
        name: "schemata",
        layout: "catalog_name:name=postgres schema_name:name schema_owner:name=postgres",
        source: rows::standard_schemas,
    },
    SystemTable {
        oid: 13002,
        name: "tables",
        layout: "table_catalog:name=postgres table_schema:name=public table_name:name \
            table_type:varchar",
        source: rows::standard_tables,
    },
    SystemTable {
        oid: 13003,
        name: "columns",
        layout: "table_catalog:name=postgres table_schema:name=public table_name:name \
            column_name:name ordinal_position:int4 column_default:varchar \
            is_nullable:varchar data_type:varchar character_maximum_length:int4 \
            numeric_precision:int4 numeric_scale:int4 udt_name:name is_identity:varchar",
        source: rows::standard_columns,
    },
    SystemTable {
        oid: 13004,
        name: "table_constraints",
        layout: "constraint_catalog:name=postgres constraint_schema:name=public \
            constraint_name:name table_catalog:name=postgres table_schema:name=public \
            table_name:name constraint_type:varchar is_deferrable:varchar \
            initially_deferred:varchar",
        source: rows::standard_constraints,
    },
    SystemTable {
        oid: 13005,
        name: "key_column_usage",
        layout: "constraint_catalog:name=postgres constraint_schema:name=public \
            constraint_name:name table_catalog:name=postgres table_schema:name=public \
            table_name:name column_name:name ordinal_position:int4",
        source: rows::standard_keys,
    },
    SystemTable {
        oid: 2609,
        name: "pg_description",
        layout: "objoid:oid classoid:oid objsubid:int4 description:text",
        source: rows::none,
    },
    SystemTable {
        oid: 1255,
        name: "pg_proc",
        layout: "oid:oid proname:name pronamespace:oid prokind:char prorettype:oid \
                 proargtypes:oidvector proallargtypes:_oid proargmodes:_char proargnames:_text",
        source: rows::none,
    },
    SystemTable {
        oid: 2611,
        name: "pg_inherits",
        layout: "inhrelid:oid inhparent:oid inhseqno:int4 inhdetachpending:bool",
        source: rows::none,
    },
    SystemTable {
        oid: 3350,
        name: "pg_partitioned_table",
        layout: "partrelid:oid partstrat:char",
        source: rows::none,
    },
    SystemTable {
        oid: 2616,
        name: "pg_opclass",
        layout: "oid:oid opcmethod:oid opcname:name opcnamespace:oid opcintype:oid \
            opcdefault:bool",
        source: rows::none,
    },
    SystemTable {
        oid: 3501,
        name: "pg_enum",
        layout: "oid:oid enumtypid:oid enumsortorder:float4 enumlabel:name",
        source: rows::none,
    },
    SystemTable {
        oid: 3541,
        name: "pg_range",
        layout: "rngtypid:oid rngsubtype:oid rngmultitypid:oid",
        source: rows::none,
    },
    SystemTable {
        oid: 3079,
        name: "pg_extension",
        layout: "oid:oid extname:name extnamespace:oid extversion:text",
        source: rows::none,
    },
    SystemTable {
        oid: 1261,
        name: "pg_auth_members",
        layout: "roleid:oid member:oid",
        source: rows::none,
    },
    SystemTable {
        oid: 3256,
        name: "pg_policy",
        layout: "oid:oid polname:name polrelid:oid polcmd:char polpermissive:bool polroles:_oid \
            polqual:text polwithcheck:text",
        source: rows::none,
    },
    SystemTable {
        oid: 3381,
        name: "pg_statistic_ext",
        layout: "oid:oid stxrelid:oid stxname:name stxnamespace:oid stxstattarget:int4 \
            stxkind:_char",
        source: rows::none,
    },
    SystemTable {
        oid: 6104,
        name: "pg_publication",
        layout: "oid:oid pubname:name puballtables:bool",
        source: rows::none,
    },
    SystemTable {
        oid: 6237,
        name: "pg_publication_namespace",
        layout: "oid:oid pnpubid:oid pnnspid:oid",
        source: rows::none,
    },
    SystemTable {
        oid: 6106,
        name: "pg_publication_rel",
        layout: "oid:oid prpubid:oid prrelid:oid prqual:text prattrs:int2vector",
        source: rows::none,
    },
    SystemTable {
        oid: 2620,
        name: "pg_trigger",
        layout: "oid:oid tgrelid:oid tgparentid:oid tgname:name tgenabled:char tgisinternal:bool \
            tgconstraint:oid",
        source: rows::none,
    },
];
