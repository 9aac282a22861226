// Detects system updates that take effect only after a reboot.

import { existsSync } from "node:fs";
import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";

const CORE_FILES = ["usr/lib/systemd/systemd", "usr/lib64/libc.so.6"];

/**
 * Distributions with rpm have no flag file, and Debian creates it for a kernel only with unattended-upgrades. Packages
 * set a file's modification time to that of the build, so only its birth time shows when it was installed.
 */
export async function isRebootRequired(
  root: string,
  { nowMs, uptimeMs }: Readonly<Record<"nowMs" | "uptimeMs", number>>,
): Promise<boolean> {
  if (existsSync(join(root, "run/reboot-required"))) return true;
  const kernels = (await readdir(join(root, "boot")).catch(() => [])).filter((name) => /^vmlinuz-[1-9]/.test(name));
  for (const path of [...CORE_FILES, ...kernels.map((name) => `boot/${name}`)]) {
    const ageMs = nowMs - ((await stat(join(root, path)).catch(() => undefined))?.birthtimeMs ?? 0);
    // A file from the future would otherwise request one reboot after another.
    if (ageMs >= 0 && ageMs < uptimeMs) return true;
  }
  return false;
}
