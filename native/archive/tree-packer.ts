// Packs a tree of files as a tar, the same bytes for the same tree. The tree may change meanwhile: no link is followed, what goes away
// is left out, and a file keeps the length that it had when its turn came. Blocking: for a Worker.

import { type BigIntStats, closeSync, openSync, readSync } from "node:fs";
import { SwarmError } from "../../proto/base/errors.ts";
import { memberHeader, TAR_END, type TarMember } from "../../proto/base/tar-blocks.ts";
import { deviceNumbers } from "../device-numbers.ts";
import { type HeldEntry, hidesLower, holdEntry, namesIn } from "./held-entry.ts";
import { type DirFd, OPAQUE_ATTRIBUTE, readLink, xattrsOf } from "./layer-files.ts";
import { padded, shownName } from "./tar-entry.ts";
import type { SparsePiece } from "./tar-sparse.ts";
import { sparseMapOf } from "./sparse-map.ts";

const READ_BYTES = 256 * 1024;
const SECOND_NS = 1_000_000_000n;
/** With these a folder means something only to the overlay that wrote it. */
const BORROWING = ["trusted.overlay.metacopy", "trusted.overlay.redirect"];

export interface PackOptions {
  /** Whiteouts and opaque directories leave overlayfs' form, and times keep their fractions. */
  readonly isLayer: boolean;
  /** Later times become this one. */
  readonly latestS?: number | undefined;
  /** Paths in the archive. */
  readonly without?: ReadonlySet<string>;
}

interface Place {
  readonly name: string;
  /** In the archive; "" for a directory whose entries stand there without a prefix. */
  readonly path: string;
}

type Member = Omit<TarMember, "data"> & { readonly size: number };
/** Each is valid until the next is asked for. */
type Pieces = Generator<Uint8Array, void, undefined>;

export class TreePacker {
  fileBytes = 0;
  entries = 0;
  readonly #options: PackOptions;
  /** Files with several names, by device and inode: where the first is. */
  readonly #linked = new Map<string, string>();
  readonly #buffer = Buffer.alloc(READ_BYTES);

  constructor(options: PackOptions) {
    this.#options = options;
  }

  *pack(dir: DirFd, at: Place): Pieces {
    yield* this.#entry(dir, at, 0);
    yield TAR_END;
  }

  /** Without an entry for the directory itself. */
  *packContent(dir: DirFd): Pieces {
    for (const name of namesIn(dir, 0)) yield* this.#entry(dir, { name, path: name }, 1);
    yield TAR_END;
  }

  *#entry(dir: DirFd, { name, path }: Place, depth: number): Pieces {
    using held = this.#options.without?.has(path) === true ? undefined : holdEntry(dir, name);
    // Sockets are nobody's without the process that listens.
    if (held === undefined || held.stat.isSocket()) return;
    this.entries++;
    const { isLayer } = this.#options;
    if (isLayer && hidesLower(held.stat)) {
      yield memberHeader({ path: `${path.slice(0, -name.length)}.wh.${name}`, size: 0, mode: 0 });
      return;
    }
    const xattrs = xattrsOf(dir, name);
    if (isLayer && BORROWING.some((attribute) => xattrs.has(attribute)))
      throw new SwarmError(
        "FailedPrecondition",
        `${shownName(path)} was written by an overlay with metacopy or redirect_dir on, and cannot go into a layer; export the container instead.`,
      );
    const member = { path, size: 0, ...this.#facts(held.stat, xattrs) };
    if (!held.stat.isDirectory()) {
      yield* this.#leaf(held, member);
      return;
    }
    const prefix = path === "" || path === "/" ? path : `${path}/`;
    yield memberHeader({ ...member, path: prefix || "./", type: "5" });
    if (isLayer && xattrs.has(OPAQUE_ATTRIBUTE))
      yield memberHeader({ path: `${prefix}.wh..wh..opq`, size: 0, mode: 0 });
    for (const child of namesIn(held.fd, depth))
      yield* this.#entry(held.fd, { name: child, path: prefix + child }, depth + 1);
  }

  *#leaf(held: HeldEntry, member: Member): Pieces {
    const { stat } = held;
    const inode = `${stat.dev}:${stat.ino}`;
    const first = stat.nlink > 1n ? this.#linked.get(inode) : undefined;
    if (stat.nlink > 1n && first === undefined) this.#linked.set(inode, member.path);
    // With owner and mode: Docker sets those of a link on the file.
    if (first !== undefined) yield memberHeader({ ...member, type: "1", linkPath: first });
    else if (stat.isFile()) yield* this.#file(held, { ...member, size: Number(stat.size) });
    else if (stat.isSymbolicLink()) yield memberHeader({ ...member, type: "2", linkPath: readLink(held.fd, "") ?? "" });
    else if (stat.isFIFO()) yield memberHeader({ ...member, type: "6" });
    else {
      const { major: deviceMajor, minor: deviceMinor } = deviceNumbers(stat.rdev);
      yield memberHeader({ ...member, type: stat.isCharacterDevice() ? "3" : "4", deviceMajor, deviceMinor });
    }
  }

  *#file(held: HeldEntry, member: Member): Pieces {
    if (member.size === 0) {
      yield memberHeader(member);
      return;
    }
    this.fileBytes += member.size;
    const fd = openSync(held.path, "r");
    try {
      const map = this.#options.isLayer ? sparseMapOf(fd, held.stat) : undefined;
      const pieces = map?.pieces ?? [{ position: 0, length: member.size }];
      const size = pieces.reduce((sum, { length }) => sum + length, map?.text.length ?? 0);
      yield memberHeader({ ...member, size, pax: { ...member.pax, ...map?.pax } });
      if (map !== undefined) yield map.text;
      for (const piece of pieces) yield* this.#data(fd, piece);
      yield Buffer.alloc(padded(size) - size);
    } finally {
      closeSync(fd);
    }
  }

  *#data(fd: number, { length, position }: SparsePiece): Pieces {
    for (let done = 0; done < length;) {
      const room = this.#buffer.subarray(0, Math.min(READ_BYTES, length - done));
      const read = readSync(fd, room, 0, room.length, position + done);
      const piece = read === 0 ? room.fill(0) : room.subarray(0, read);
      done += piece.length;
      yield piece;
    }
  }

  #facts(stat: BigIntStats, xattrs: ReadonlyMap<string, Buffer>): Omit<TarMember, "data" | "path"> {
    const pax: Record<string, string | Uint8Array> = {};
    const { isLayer, latestS = Infinity } = this.#options;
    const mtimeNs = stat.mtimeNs / SECOND_NS >= latestS ? BigInt(latestS) * SECOND_NS : stat.mtimeNs;
    const rest = ((mtimeNs % SECOND_NS) + SECOND_NS) % SECOND_NS;
    if (isLayer && rest > 0n) pax["mtime"] = timeText(mtimeNs);
    for (const [attribute, value] of xattrs) {
      // Docker's client fails where it cannot set one, so that copies have only the one that its daemon sends.
      const isKept = isLayer
        ? !/^(trusted|user)\.overlay\.|^security\.selinux$/.test(attribute)
        : attribute === "security.capability";
      if (isKept) pax[`SCHILY.xattr.${attribute}`] = value;
    }
    const mtimeS = Number((mtimeNs - rest) / SECOND_NS);
    return { mode: Number(stat.mode) & 0o7777, uid: Number(stat.uid), gid: Number(stat.gid), mtimeS, pax };
  }
}

/** Seconds with their fraction. */
function timeText(ns: bigint): string {
  const digits = (ns < 0n ? -ns : ns).toString().padStart(10, "0");
  return `${ns < 0n ? "-" : ""}${digits.slice(0, -9)}.${digits.slice(-9)}`;
}
