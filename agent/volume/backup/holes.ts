// Turns the zeros in restored files back into holes, which restic does by itself only from 0.15.

import { startConfined } from "../../../native/index.ts";
import { preconditionError } from "../../../proto/base/errors.ts";
import { sanitizeLine } from "../../../proto/base/sanitize.ts";

/** Making a hole counts as a write, so the times are put back. A file system without holes keeps the zeros. */
const EACH = 'for f; do t=$(stat -c %y "$f") || exit; fallocate --dig-holes "$f"; touch -m -d "$t" "$f" || exit; done';
/** Programs are left alone, because a write removes their capabilities. */
const ALL = `exec find /volume -type f -size +64k ! -perm /7111 -exec sh -c '${EACH}' sh {} +`;

export async function digHoles(dir: string, signal: AbortSignal): Promise<void> {
  const mounts = [{ source: dir, target: "/volume", writable: true }];
  const program = { path: "/bin/sh", args: ["-c", ALL], mounts, env: { PATH: "/usr/bin:/bin", TZ: "UTC" } };
  const { code, stderr } = await startConfined(program, signal).exited;
  if (code !== 0) throw preconditionError(`cannot restore the holes of sparse files: ${sanitizeLine(stderr)}`);
}
