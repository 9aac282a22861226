// Extracts a container's archive on the host. The container controls the names, so each entry must be inside a real
// directory that the archive itself listed. This prevents escapes through ".." and symlinks.

import * as fs from "node:fs";
import { dirname } from "node:path";
import { type TarEntry, TarReader, type TarSink } from "../../../../native/index.ts";
import { invalid, preconditionError } from "../../../../proto/base/errors.ts";
import { isHostName } from "../../../client/host-files.ts";
import { byteString } from "../../../client/pack.ts";

export interface Destination {
  /** The absolute path of the archive's top-level entry. */
  readonly path: string;
  /** Whether entry names start with the requested path's base name. They do not for a container's root. */
  readonly hasTop: boolean;
  readonly keepsOwners: boolean;
}

export async function unpack(archive: AsyncIterable<Uint8Array>, destination: Destination): Promise<void> {
  const files = new Files(destination);
  const reader = new TarReader(files);
  try {
    for await (const piece of archive) reader.push(piece);
    reader.finish();
  } finally {
    files.close();
  }
}

class Files implements TarSink {
  readonly #destination: Destination;
  readonly #top: string;
  readonly #directories = new Set<string>();
  /** Created directories. Their modes and times are set last, after their contents are written. */
  readonly #created: (readonly [Buffer, TarEntry])[] = [];
  /** A file is renamed into place once complete, so an interrupted copy leaves the old file intact. */
  #open: { readonly fd: number; readonly draft: Buffer; readonly file: Buffer; readonly entry: TarEntry } | undefined;

  constructor(destination: Destination) {
    this.#destination = destination;
    this.#top = byteString(destination.path);
    if (!destination.hasTop) this.#directories.add(this.#top);
  }

  entry(entry: TarEntry): void {
    const path = this.#pathOf(entry.path);
    const file = bytes(path);
    const old = fs.lstatSync(file, { throwIfNoEntry: false });
    if (old !== undefined && old.isDirectory() !== (entry.kind === "directory")) {
      const [is, comes] = old.isDirectory() ? ["directory", "non-directory"] : ["non-directory", "directory"];
      throw preconditionError(`cannot overwrite ${is} "${file.toString()}" with ${comes}`);
    }
    if (entry.kind === "directory") {
      this.#directories.add(path);
      if (old !== undefined) return;
      fs.mkdirSync(file, 0o700);
      this.#created.push([file, entry]);
    } else if (entry.kind === "file") {
      const draft = bytes(`${dirname(path)}/.tsswarm-${crypto.randomUUID()}`);
      this.#open = { fd: fs.openSync(draft, "wx", 0o600), draft, file, entry };
    } else if (entry.kind === "hardlink") {
      if (old !== undefined) fs.unlinkSync(file);
      fs.linkSync(bytes(this.#pathOf(entry.linkPath)), file);
    } else if (entry.kind === "symlink") {
      if (old !== undefined) fs.unlinkSync(file);
      fs.symlinkSync(bytes(entry.linkPath), file);
      this.#applyMetadata(file, entry);
    }
  }

  data(piece: Uint8Array, position: number): void {
    if (this.#open === undefined) return;
    for (let at = 0; at < piece.length;) at += fs.writeSync(this.#open.fd, piece, at, piece.length - at, position + at);
  }

  end(): void {
    if (this.#open === undefined) return;
    const { draft, entry, fd, file } = this.#open;
    if (entry.sparse) fs.ftruncateSync(fd, entry.sizeBytes);
    this.#applyMetadata(draft, entry);
    fs.renameSync(draft, file);
    fs.closeSync(fd);
    this.#open = undefined;
  }

  close(): void {
    if (this.#open !== undefined) {
      fs.closeSync(this.#open.fd);
      fs.unlinkSync(this.#open.draft);
    }
    for (const [directory, entry] of this.#created.toReversed()) this.#applyMetadata(directory, entry);
  }

  #pathOf(name: string): string {
    const steps = name.split("/").filter((step) => step !== "" && step !== ".");
    const below = steps.slice(this.#destination.hasTop ? 1 : 0);
    const path = [this.#top, ...below].join("/");
    const isInside = path === this.#top || this.#directories.has(path.slice(0, path.lastIndexOf("/")));
    const shown = bytes(name).toString();
    if (!isInside || steps.includes("..")) throw invalid(`"${shown}" is outside the copied directory`);
    if (!below.every(isHostName))
      throw invalid(`"${shown}" is not a valid name on this host: use - to get a tar archive`);
    return path;
  }

  /** Setuid and setgid bits are dropped unless the owner is preserved. */
  #applyMetadata(file: Buffer, { gid, kind, mode, mtimeNs, uid }: TarEntry): void {
    const { keepsOwners } = this.#destination;
    if (keepsOwners) fs.lchownSync(file, uid, gid);
    if (kind !== "symlink") fs.chmodSync(file, keepsOwners ? mode : mode & 0o1777);
    const time = new Date(Number(mtimeNs / 1_000_000n));
    fs.lutimesSync(file, time, time);
  }
}

function bytes(path: string): Buffer {
  return Buffer.from(path, "latin1");
}
