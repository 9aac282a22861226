// Runs all build conformance cases. Their script downloads packages to create the Debian base image.

import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { conformanceFiles } from "../raft/support/conformance.ts";
import { testCases } from "./support/cases.ts";
import { importBase, openBuildNode } from "./support/node.ts";

const node = await openBuildNode("cases");
for (const script of conformanceFiles("build/bases", { ending: "make.sh" })) {
  execFileSync("sh", [script, node.dir], { env: { ...process.env, DOCKER_HOST: "" } });
  await importBase(node.images, "base/debian:1", readFileSync(join(node.dir, "debian.tar")));
}
testCases(node, () => true);
