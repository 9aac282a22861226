// Decompresses formats that Node does not support by running the host's binaries, as Docker does for xz.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { pipeline, Readable } from "node:stream";
import { SwarmError, causedBy, hasErrno, invalid } from "../../proto/base/errors.ts";

export type ExternalCompression = "bzip2" | "xz";

interface Program {
  readonly args: readonly string[];
  /** The Debian package name. */
  readonly package: string;
}

const PROGRAMS: Readonly<Record<ExternalCompression, Program>> = {
  bzip2: { args: ["-dc"], package: "bzip2" },
  // No xz preset needs more memory than this.
  xz: { args: ["-dc", "--memlimit-decompress=1GiB"], package: "xz-utils" },
};
const ERROR_LENGTH_MAX = 500;

/** Throws FailedPrecondition if the binary is not in `path`, and InvalidArgument for corrupt data. */
export async function* decompressExternally(
  source: AsyncIterable<Uint8Array>,
  compression: ExternalCompression,
  path: string = process.env["PATH"] ?? "/usr/bin:/bin",
): AsyncGenerator<Uint8Array> {
  const child = spawn(compression, PROGRAMS[compression].args, { env: { PATH: path, LC_ALL: "C" } });
  try {
    await once(child, "spawn");
  } catch (error) {
    throw missing(compression, error);
  }
  const closed = once(child, "close") as Promise<[code: number | null]>;
  let stderrText = "";
  child.stderr.on("data", (text: Buffer) => {
    stderrText = (stderrText + text.toString("utf8")).slice(0, ERROR_LENGTH_MAX);
  });
  let sourceError: Error | undefined;
  pipeline(Readable.from(source), child.stdin, (error) => {
    // EPIPE means that the process stopped reading, and it reports the reason itself.
    if (error?.code !== "EPIPE") sourceError = error ?? undefined;
  });
  try {
    for await (const chunk of child.stdout) yield chunk as Buffer;
    const [code] = await closed;
    if (sourceError !== undefined) throw sourceError;
    if (code !== 0)
      throw invalid(
        `corrupt or truncated ${compression} data in archive: ${stderrText.trim() || `${compression} exited with code ${code}`}`,
      );
  } finally {
    child.kill("SIGKILL");
  }
}

function missing(compression: ExternalCompression, cause: unknown): SwarmError {
  if (!hasErrno(cause, "ENOENT")) return causedBy(cause, "Internal", `failed to start ${compression}`);
  return new SwarmError(
    "FailedPrecondition",
    `the archive is compressed with ${compression}, which is not installed on this host: ` +
      `install the package ${PROGRAMS[compression].package}, or decompress the archive first`,
    { cause },
  );
}
