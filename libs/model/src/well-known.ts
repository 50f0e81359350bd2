/** Programs whose port must not be public by accident, and whose directory must have one writer. */
const programs: readonly { name: string; ports: readonly number[]; directories?: readonly string[] }[] = [
  { name: 'PostgreSQL', ports: [5432], directories: ['/var/lib/postgresql', '/bitnami/postgresql'] },
  {
    name: 'MySQL',
    ports: [3306, 33060],
    directories: ['/var/lib/mysql', '/bitnami/mysql', '/bitnami/mariadb'],
  },
  { name: 'MongoDB', ports: [27017], directories: ['/data/db', '/bitnami/mongodb'] },
  { name: 'SQL Server', ports: [1433], directories: ['/var/opt/mssql'] },
  { name: 'Oracle', ports: [1521], directories: ['/opt/oracle/oradata'] },
  { name: 'Redis', ports: [6379] },
  { name: 'Memcached', ports: [11211] },
  {
    name: 'Elasticsearch',
    ports: [9200, 9300],
    directories: ['/usr/share/elasticsearch/data', '/usr/share/opensearch/data'],
  },
  { name: 'Cassandra', ports: [9042], directories: ['/var/lib/cassandra'] },
  { name: 'ClickHouse', ports: [8123], directories: ['/var/lib/clickhouse'] },
  { name: 'CouchDB', ports: [5984], directories: ['/opt/couchdb/data'] },
  { name: 'CockroachDB', ports: [26257], directories: ['/cockroach/cockroach-data'] },
  { name: 'Neo4j', ports: [7687] },
  { name: 'etcd', ports: [2379] },
  { name: "Node.js's debugger", ports: [9229] },
  { name: "Java's debugger", ports: [5005] },
  { name: "Go's debugger", ports: [2345] },
];

/** The database or debugger that usually listens on this port of a container. */
export const programOnPort = (port: number): string | undefined =>
  programs.find(({ ports }) => ports.includes(port))?.name;

const directories = programs.flatMap((each) => each.directories ?? []);

/** True for a database's directory in a container, and for the usual mounts in it, such as `data` and `18/docker`. */
export function isDatabaseDirectory(path: string): boolean {
  const top = path.replace(/(\/(data|pgdata|\d+|docker|main))*\/*$/, '');
  return directories.includes(top) || directories.includes(path.replace(/\/+$/, ''));
}
