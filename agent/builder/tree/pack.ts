// Packs a draft's changes as a layer tar. The same tree always yields the same bytes. Blocking: runs in a Worker.

import { invalid } from "../../../proto/base/errors.ts";
import { blocking } from "../../../native/index.ts";
import { TAR_END, type TarMember, memberHeader } from "../../../proto/base/tar-blocks.ts";
import { type Content, ContentReader, storedBytes, zeros } from "./content.ts";
import { type Directory, type Node, checkDepth, displayPath } from "./node.ts";

const TYPES = { file: "0", symlink: "2", character: "3", block: "4", directory: "5", fifo: "6" } as const;

type Member = Omit<TarMember, "data"> & { readonly size: number };

interface Change {
  readonly path: string;
  readonly node: Node;
  /** True for a new directory that replaces one in a lower layer. */
  readonly isOpaque: boolean;
}

/** Each chunk is valid only until the next one is read. Timestamps are clamped to `latestS`. */
export function* packLayer(root: Directory, latestS: number = Infinity): Generator<Uint8Array, void> {
  using reader = new ContentReader();
  const firstNames = new Map<unknown, string>();
  for (const { isOpaque, node, path } of changes(root, "", 0)) {
    const member = memberOf(path, node, latestS);
    if (node.kind === "file") {
      const linkPath = firstNames.get(node.inode);
      firstNames.set(node.inode, linkPath ?? path);
      if (linkPath === undefined) yield* file(member, node.content, reader);
      else yield memberHeader({ ...member, type: "1", linkPath });
    } else if (node.kind === "directory") {
      yield memberHeader({ ...member, path: `${path}/` });
      if (isOpaque) yield memberHeader({ path: `${path}/.wh..wh..opq`, size: 0, mode: 0 });
    } else if (node.kind === "symlink") yield memberHeader({ ...member, linkPath: node.target });
    else yield memberHeader({ ...member, deviceMajor: node.major, deviceMinor: node.minor });
  }
  yield TAR_END;
}

/** Returns the total size of the files in the layer tar. */
export function dataBytes(root: Directory): number {
  const sizes = new Map<unknown, number>();
  for (const { node } of changes(root, "", 0))
    if (node.kind === "file") sizes.set(node.inode, storedBytes(node.content));
  return [...sizes.values()].reduce((sum, size) => sum + size, 0);
}

function* changes(directory: Directory, prefix: string, depth: number): Generator<Change> {
  checkDepth(depth);
  for (const [name, node] of [...directory.children].sort(([one], [other]) => (one < other ? -1 : 1))) {
    const path = prefix + name;
    if (name.startsWith(".wh.") || (node.kind === "character" && node.major + node.minor === 0))
      throw invalid(
        `${displayPath([path])} cannot be stored in an image, where it would be a whiteout that marks a file as deleted: rename or exclude it`,
      );
    const isNew = node.kind === "directory" && node.below.length === 0;
    yield { path, node, isOpaque: isNew && (blocking.lookUpInLayers(directory.below, name)?.length ?? 0) > 0 };
    if (node.kind === "directory") yield* changes(node, `${path}/`, depth + 1);
  }
}

function memberOf(path: string, { gid, kind, mode, mtimeS, uid, xattrs = [] }: Node, latestS: number): Member {
  const pax = Object.fromEntries(xattrs.map(([name, value]) => [`SCHILY.xattr.${name}`, value]));
  return { path, type: TYPES[kind], size: 0, mode, uid, gid, mtimeS: Math.min(mtimeS, latestS), pax };
}

function* file(member: Member, content: Content, reader: ContentReader): Generator<Uint8Array> {
  const size = storedBytes(content);
  if (size === content.size) yield memberHeader({ ...member, size });
  else {
    const { pax, text } = blocking.sparseMap(content.extents, content.size);
    yield memberHeader({ ...member, size: size + text.length, pax: { ...member.pax, ...pax } });
    yield text;
  }
  yield* reader.read(content, size === content.size);
  yield* zeros(blocking.padded(size) - size);
}
