// Locates the demo image archive. It ships with tsswarm, so that a first service needs no registry.

import { fileURLToPath } from "node:url";

/** The archive in dist/, whether this code runs from source or from the bundle. */
export function demoImage(): string {
  const path = import.meta.url.endsWith(".ts") ? "../../dist/demo-image.tar" : "demo-image.tar";
  return fileURLToPath(new URL(path, import.meta.url));
}
