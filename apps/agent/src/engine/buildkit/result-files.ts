/**
 * Converts a build's result to files, with a directory for each platform if there are several, and with any
 * attestations next to the files.
 */
import {
  copyLayer,
  itemOf,
  platformText,
  readArchive,
  statementText,
  type SourceMember,
  type SourceTree,
} from '#libs/images';
import type { Exporter } from './image-content.js';
import type { ExportParts } from './export-parts.js';
import type { BuiltImage } from './image-content.js';

const membersMax = 4_000_000;
const plain = { mode: 0o644, uid: 0, gid: 0, mtimeSeconds: 0, link: '', device: { major: 0, minor: 0 } };

export async function filesOfResult(parts: ExportParts, attrs: Exporter['attrs']): Promise<SourceTree> {
  const { images, work, result } = parts;
  const isSplit = /^(?:0|f|false)$/i.test(attrs['platform-split'] ?? String(result.isIndex)) === false;
  const treeOf = async ({ image }: BuiltImage): Promise<SourceTree> =>
    work.imageTree(await images.rootLayers(image), '/');
  const claimed = result.images.some(({ provenance }) => provenance?.inlineOnly === false);
  const [only] = result.images;
  if (only !== undefined && result.images.length === 1 && !isSplit && !claimed) return treeOf(only);

  async function* members(): AsyncGenerator<SourceMember> {
    for (const each of result.images) {
      const tree = await treeOf(each);
      const folder = isSplit ? platformText(each.platform).replaceAll('/', '_') : '';
      const all = itemOf(tree, '', tree.get(''), { keepsOwner: true });
      const tar = copyLayer([all], { path: folder, existing: [] }, { intoFolder: true, nowSeconds: 0 });
      yield* readArchive(tar, { membersMax, mayBeEmpty: true });
      const { provenance } = each;
      if (provenance === undefined || provenance.inlineOnly) continue;
      const subjects = [...tree.walk('')].flatMap(({ path, type, contentHash }) =>
        type === 'file' ? [{ name: path, digest: { sha256: contentHash } }] : [],
      );
      const bytes = Buffer.from(statementText(provenance.statement, subjects));
      const prefix = folder === '' ? '' : `${folder}/`;
      const name = `${prefix}${attrs['attestation-prefix'] ?? ''}provenance.json`;
      yield { name, type: 'file', ...plain, xattrs: new Map(), content: contentOf(bytes) };
    }
  }
  return work.sourceTreeOf(members());
}

async function* contentOf(bytes: Buffer): AsyncGenerator<Buffer> {
  yield bytes;
}
