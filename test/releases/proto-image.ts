// Records the protobuf definitions of a release as a buf image, so that breaking.test.ts needs no git history.
//
//     node test/releases/proto-image.ts COMMIT

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { BUF, protoImageOf } from "./buf.ts";
import { RELEASES } from "./releases.ts";

const release = RELEASES.find(({ commit }) => commit === process.argv[2]);
assert.ok(release !== undefined, "specify the commit of a release listed in test/releases/releases.ts");
const archive = execFileSync("git", ["archive", `${release.commit}:proto`], {
  cwd: new URL("../..", import.meta.url),
  maxBuffer: Infinity,
});
const image = protoImageOf(release);
execFileSync(BUF, ["build", "--exclude-source-info", "--output", image, "--", "-#format=tar"], { input: archive });
console.log(`wrote ${image}`);
