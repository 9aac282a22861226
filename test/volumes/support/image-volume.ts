// Mounts a node's volume as the kept anonymous volume of an image's /site.

import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import type { Renewal } from "../../../agent/volume/types.ts";
import { temporaryDir } from "./plain-volumes.ts";
import { NAME, type SizedNode, signal } from "./sized.ts";

interface Run {
  readonly version: string;
  readonly options?: Readonly<Record<string, string>>;
  readonly renewal?: Renewal;
}

/** The image has a page with its version, and a directory of that name. Returns the page that its task finds. */
export async function runImage(t: TestContext, node: SizedNode, run: Run): Promise<string> {
  const { options = { size: "128M" }, renewal, version } = run;
  const layer = temporaryDir(t);
  mkdirSync(join(layer, "site/lib", version), { recursive: true });
  for (const file of ["page", `lib/${version}/code`]) writeFileSync(join(layer, "site", file), version);
  const image = { layers: [layer], path: "/site" };
  const origin = { ...image, imageId: `sha256:${version}`, targets: ["/site"], renewal };
  const use = { name: NAME, driver: "", labels: {}, options, target: "/site", image, origin };
  try {
    await node.volumes.hold({ containerId: version, task: "web.1", uses: [use] }, signal);
    return node.read("page");
  } finally {
    await node.volumes.forget(version, signal);
  }
}
