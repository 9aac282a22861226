// Locates the demo image archive. It ships with tsswarm, so that a first service needs no registry.

import { fileURLToPath } from "node:url";

/** The archive in dist/, whether this code runs from source or from the bundle. */
export const DEMO_IMAGE: string = fileURLToPath(
  new URL(import.meta.url.endsWith(".ts") ? "../../../dist/demo-image.tar" : "demo-image.tar", import.meta.url),
);
