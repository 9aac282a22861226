// Locates a container's overlayfs upper and work directories and prepares them for mounting or remounting.

import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";

export interface OverlayDirs {
  readonly upperDir: string;
  readonly workDir: string;
}

export function overlayDirs(dir: string): OverlayDirs {
  return { upperDir: join(dir, "upper"), workDir: join(dir, "work") };
}

/** The directories must not be in use. */
export function prepareOverlay({ upperDir, workDir }: OverlayDirs): void {
  mkdirSync(upperDir, { recursive: true, mode: 0o755 });
  mkdirSync(workDir, { recursive: true, mode: 0o700 });
  // A volatile mount leaves this marker, and the kernel rejects the next mount while it exists.
  rmSync(join(workDir, "work", "incompat"), { recursive: true, force: true });
}
