/**
 * Generates libs/rpc/src/generated from proto/*.proto. The generated code is committed, so run this only after changing
 * a .proto file. All tools come from node_modules, and nothing is downloaded.
 */
import { spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = join(dirname(fileURLToPath(import.meta.url)), '..', '..');
const output = join(root, 'libs/rpc/src/generated');
const files = readdirSync(join(root, 'proto')).filter((name) => name.endsWith('.proto'));

/** These files use bigint, because timestamps in nanoseconds do not fit into a number. */
const withBigIntegers = ['buildkit-filesync.proto'];

rmSync(output, { recursive: true, force: true });
mkdirSync(output, { recursive: true });

function generate(names, long) {
  const { status } = spawnSync(
    join(root, 'node_modules/.bin/protoc'),
    [
      `--plugin=protoc-gen-ts_proto=${join(root, 'node_modules/.bin/protoc-gen-ts_proto')}`,
      `--ts_proto_out=${output}`,
      `--ts_proto_opt=outputServices=grpc-js,esModuleInterop=true,importSuffix=.js,forceLong=${long}`,
      '--ts_proto_opt=useOptionals=messages,env=node,oneof=unions,useJsTypeOverride=true,outputJsonMethods=false',
      `--proto_path=${join(root, 'proto')}`,
      ...names,
    ],
    { stdio: 'inherit' },
  );
  process.exitCode ||= status ?? 1;
}

const isBig = (name) => withBigIntegers.includes(name);
generate(
  files.filter((name) => !isBig(name)),
  'number',
);
generate(files.filter(isBig), 'bigint');
