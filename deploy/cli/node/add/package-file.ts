// Reads the format, version, architecture and checksum of a package from its content, so a renamed file still works.

import { createHash } from "node:crypto";
import { readFile, stat } from "node:fs/promises";
import * as zlib from "node:zlib";
import { SwarmError, errorText, isSwarmError } from "../../../../proto/base/errors.ts";

export type PackageFormat = "deb" | "archive";

interface PackageInfo {
  readonly format: PackageFormat;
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
/** A .deb is an ar archive whose first member has a fixed size. These are the offsets of its second member. */
const CONTROL = { header: 72, size: 120, sizeEnd: 130, data: 132 };

/** Throws InvalidArgument unless the file is tsswarm's Debian package or tar archive. */
export async function readPackage(path: string): Promise<PackageFile> {
  const invalid = (reason: string, cause?: unknown): SwarmError =>
    new SwarmError("InvalidArgument", `invalid package "${path}": ${reason}`, { cause });
  const expected = "expected tsswarm_VERSION_ARCH.deb or tsswarm-VERSION-linux-ARCH.tar.gz";
  try {
    const content = await readContent(path);
    const info = content && (debianInfo(content) ?? archiveInfo(content));
    if (content === undefined || info === undefined) throw invalid(expected);
    return { ...info, path, content, sha256: createHash("sha256").update(content).digest("hex") };
  } catch (error) {
    throw isSwarmError(error) ? error : invalid(`${errorText(error)}; ${expected}`, error);
  }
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

/** The archive's first entry is the directory tsswarm-VERSION-linux-CPU. */
function archiveInfo(content: Buffer): PackageInfo | undefined {
  if (content[0] !== 0x1f || content[1] !== 0x8b) return undefined;
  const head = zlib.gunzipSync(content.subarray(0, ARCHIVE_HEAD_BYTES), { finishFlush: zlib.constants.Z_SYNC_FLUSH });
  const [, version, cpu] = /^tsswarm-(\d[\w.+~-]*)-linux-(\w+)\//.exec(head.toString("latin1")) ?? [];
  if (version === undefined || cpu === undefined) return undefined;
  return { format: "archive", version, architecture: cpu === "x64" ? "amd64" : cpu };
}
