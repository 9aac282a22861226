// Reads the format, version, architecture and checksum of a package from its content, so a renamed file still works.

import { createHash } from "node:crypto";
import { readFile, stat } from "node:fs/promises";
import * as zlib from "node:zlib";
import { SwarmError, errorText, isSwarmError } from "../../proto/base/errors.ts";

export type PackageFormat = "deb" | "rpm" | "archive";

interface PackageInfo {
  readonly format: PackageFormat;
  /** Followed by "-" and the build revision, if that is known. */
  readonly version: string;
  /** Debian's name: "amd64" or "arm64". */
  readonly architecture: string;
}

export interface PackageFile extends PackageInfo {
  readonly path: string;
  readonly content: Buffer;
  readonly sha256: string;
}

const PACKAGE_BYTES_MAX = 512 * 2 ** 20;
const METADATA_BYTES_MAX = 2 ** 20;
/** Enough of a gzip stream to contain the first tar header. */
const ARCHIVE_HEAD_BYTES = 1024;
const TAR = { block: 512, size: 124 };
/** A .deb is an ar archive whose first member has a fixed size. These are the offsets of its second member. */
const CONTROL = { header: 72, size: 120, sizeEnd: 130, data: 132 };
const RPM = { magic: "edabeedb", leadBytes: 96, entryBytes: 16 };
const RPM_TAGS = { name: 1000, version: 1001, release: 1002, architecture: 1022 };

/** Debian's names, by those of the kernel and rpm. */
export const ARCHITECTURES: ReadonlyMap<string, string> = new Map([
  ["x86_64", "amd64"],
  ["aarch64", "arm64"],
]);

/** Throws InvalidArgument unless the file is tsswarm's Debian package, rpm or tar archive. */
export async function readPackage(path: string): Promise<PackageFile> {
  const invalid = (reason: string, cause?: unknown): SwarmError =>
    new SwarmError("InvalidArgument", `invalid package "${path}": ${reason}`, { cause });
  const expected = "expected tsswarm_VERSION_ARCH.deb, tsswarm-VERSION.ARCH.rpm or tsswarm-VERSION-linux-ARCH.tar.gz";
  try {
    const content = await readContent(path);
    const info = content && (debianInfo(content) ?? rpmInfo(content) ?? archiveInfo(content));
    if (content === undefined || info === undefined) throw invalid(expected);
    return { ...info, path, content, sha256: createHash("sha256").update(content).digest("hex") };
  } catch (error) {
    throw isSwarmError(error) ? error : invalid(`${errorText(error)}; ${expected}`, error);
  }
}

/** Like `readPackage`, but unpacks an archive to find its build revision too. */
export async function readExactPackage(path: string): Promise<PackageFile> {
  const file = await readPackage(path);
  if (file.format !== "archive") return file;
  try {
    const version = archivedVersion(zlib.gunzipSync(file.content, { maxOutputLength: 2 * PACKAGE_BYTES_MAX }));
    return { ...file, version: version ?? file.version };
  } catch (cause) {
    const message = `invalid package "${path}": ${errorText(cause)}; download it again`;
    throw new SwarmError("InvalidArgument", message, { cause });
  }
}

function archivedVersion(tar: Buffer): string | undefined {
  for (let data = TAR.block; data < tar.length;) {
    const header = tar.toString("latin1", data - TAR.block, data);
    if (header.includes("/files/usr/local/lib/tsswarm/package-version\0"))
      return /^\d[\w.+~-]*/.exec(tar.toString("latin1", data, data + TAR.block))?.[0];
    const size = Number.parseInt(/^[0-7]+/.exec(header.slice(TAR.size))?.[0] ?? "0", 8);
    data += TAR.block * (1 + Math.ceil(size / TAR.block));
  }
  return undefined;
}

async function readContent(path: string): Promise<Buffer | undefined> {
  const stats = await stat(path);
  return stats.isFile() && stats.size <= PACKAGE_BYTES_MAX ? readFile(path) : undefined;
}

function debianInfo(content: Buffer): PackageInfo | undefined {
  const text = (start: number, end: number): string => content.toString("latin1", start, end);
  if (!text(0, CONTROL.header).startsWith("!<arch>\ndebian-binary")) return undefined;
  if (!text(CONTROL.header, CONTROL.size).startsWith("control.tar.zst")) return undefined;
  const member = content.subarray(CONTROL.data, CONTROL.data + Number(text(CONTROL.size, CONTROL.sizeEnd)));
  const control = zlib.zstdDecompressSync(member, { maxOutputLength: METADATA_BYTES_MAX }).toString("latin1");
  const [, version, architecture] =
    /Package: tsswarm\nVersion: (\d[\w.+~-]*)\nArchitecture: (\w+)\n/.exec(control) ?? [];
  return version === undefined || architecture === undefined ? undefined : { format: "deb", version, architecture };
}

/** After the lead come two headers: the signature, padded to 8 bytes, and the package's tags. */
function rpmInfo(content: Buffer): PackageInfo | undefined {
  if (content.toString("hex", 0, 4) !== RPM.magic) return undefined;
  // A header has its number of entries at 8 and the size of their data at 12. An entry has its data's offset at 8.
  const dataOf = (start: number): number => start + RPM.entryBytes * (1 + content.readUInt32BE(start + 8));
  const header = Math.ceil((dataOf(RPM.leadBytes) + content.readUInt32BE(RPM.leadBytes + 12)) / 8) * 8;
  const data = dataOf(header);
  const text = (tag: number): string => {
    for (let entry = header + RPM.entryBytes; entry < data; entry += RPM.entryBytes) {
      if (content.readUInt32BE(entry) !== tag) continue;
      const start = data + content.readUInt32BE(entry + 8);
      return content.toString("latin1", start, content.indexOf(0, start));
    }
    return "";
  };
  const version = `${text(RPM_TAGS.version)}-${text(RPM_TAGS.release)}`;
  const architecture = ARCHITECTURES.get(text(RPM_TAGS.architecture));
  if (text(RPM_TAGS.name) !== "tsswarm" || !/^\d[\w.+~-]*$/.test(version) || architecture === undefined)
    return undefined;
  return { format: "rpm", version, architecture };
}

/** The archive's first entry is the directory tsswarm-VERSION-linux-CPU. */
function archiveInfo(content: Buffer): PackageInfo | undefined {
  if (content[0] !== 0x1f || content[1] !== 0x8b) return undefined;
  const head = zlib.gunzipSync(content.subarray(0, ARCHIVE_HEAD_BYTES), { finishFlush: zlib.constants.Z_SYNC_FLUSH });
  const [, version, cpu] = /^tsswarm-(\d[\w.+~-]*)-linux-(\w+)\//.exec(head.toString("latin1")) ?? [];
  if (version === undefined || cpu === undefined) return undefined;
  return { format: "archive", version, architecture: cpu === "x64" ? "amd64" : cpu };
}
