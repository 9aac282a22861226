// The writable layer in a container's folder, and what it takes to mount it, for the first time or again.

import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";

export interface OverlayFolders {
  readonly upperDir: string;
  readonly workDir: string;
}

export function overlayFolders(dir: string): OverlayFolders {
  return { upperDir: join(dir, "upper"), workDir: join(dir, "work") };
}

/** Nothing may be using them. */
export function readyOverlay({ upperDir, workDir }: OverlayFolders): void {
  mkdirSync(upperDir, { recursive: true, mode: 0o755 });
  mkdirSync(workDir, { recursive: true, mode: 0o700 });
  // A volatile mount leaves this mark, and the kernel refuses the next while it is there.
  rmSync(join(workDir, "work", "incompat"), { recursive: true, force: true });
}
