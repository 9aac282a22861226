// Tests `tsswarm build` without a daemon: the context it sends, argument errors and progress output.

import assert from "node:assert/strict";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { dirname } from "node:path";
import { PassThrough } from "node:stream";
import { after, test } from "node:test";
import { directoryLister } from "../../../../../deploy/cli/build/files/walk.ts";
import { Display } from "../../../../../deploy/cli/build/progress/display.ts";
import { frameOf } from "../../../../../deploy/cli/build/progress/frame.ts";
import { Step } from "../../../../../deploy/cli/build/progress/steps.ts";
import { StatusResponse, Vertex, VertexLog } from "../../../../../proto/gen/buildkit.ts";
import { runCommand } from "../../../../support/cli/run-command.ts";

const root = fs.mkdtempSync(`${tmpdir()}/tsswarm-context-`);
after(() => fs.rmSync(root, { recursive: true }));
for (const path of ["Dockerfile", "a/x.ts", "a/y.md", "a/deep/z", "etc/passwd"]) {
  fs.mkdirSync(dirname(`${root}/${path}`), { recursive: true });
  fs.writeFileSync(`${root}/${path}`, path);
}
for (const [name, target] of Object.entries({ out: "/../etc", loop: "loop", "a/up": "../out/passwd" }))
  fs.symlinkSync(target, `${root}/${name}`);

function offered(paths: readonly string[], excludes: readonly string[] = []): string {
  return Array.from(directoryLister(root)({ paths, excludes }), ({ stat }) => stat.path).join(" ");
}

test("sends the requested files, and their symlink targets within the context", () => {
  assert.equal(offered(["a/*.ts", "none", "Dockerfile/x", "loop"]), "Dockerfile a a/x.ts loop");
  assert.equal(offered(["a/up"]), "a a/up etc etc/passwd out");
  assert.equal(offered(["../out/*"]), "etc etc/passwd out");
});

test("does not send ignored files, except for the directories of exceptions", () => {
  assert.equal(offered([], ["*", "!**/z"]), "a a/deep a/deep/z");
  assert.equal(offered(["a/up"], ["etc"]), "a a/up out");
});

test("detects errors before calling the daemon", async () => {
  const mistakes: readonly (readonly [readonly string[], RegExp])[] = [
    [[`${root}/none`], /unable to prepare context: path ".*none" not found/],
    [[`${root}/a`], /a\/Dockerfile: no such file/],
    [["-f", "-", "-"], /stdin for both/],
    [["-t", "Web", root], /invalid tag "Web"/],
    [["--push", root], /tag is needed/],
    [["--secret", "id=a,value=hidden", root], /unexpected key 'value' in --secret: must be one of/],
    [["--secret", `id=a,src=${root}/none`, root], /none: no such file/],
    [["--ssh", "default", root], /SSH_AUTH_SOCK/],
    [["--iidfile", `${root}/none/id`, root], /cannot write/],
    [["-o", "type=oci,dest=x", root], /tsswarm save/],
  ];
  for (const [words, said] of mistakes) assert.match((await runCommand(["build", ...words])).err, said);
});

const vertex = (name: string, more: Partial<Vertex> = {}): Vertex => ({
  ...Vertex.create({ digest: name, name, started: {} }),
  ...more,
});
const completed = { seconds: 2, nanos: 0 };
const log = (data: string): VertexLog =>
  VertexLog.create({ vertex: "make", timestamp: { seconds: 1 }, data: Buffer.from(data, "latin1") });

test("plain progress separates steps, and ends with the failed step's output and line", async () => {
  const stderr = new PassThrough({ encoding: "utf8" });
  const display = new Display({ stderr, env: {}, now: () => 0 }, "plain");
  const reports = [
    { vertexes: [vertex("make")], logs: [log("1%\r\x1b[1m99%\r\n\xc3")] },
    { vertexes: [vertex("copy", { cached: true, completed })] },
    { vertexes: [vertex("make", { completed, error: "exit code: 2" })], logs: [log("\xa9")] },
  ];
  for (const report of reports) await display.show({ ...StatusResponse.create(), ...report });
  display.end({ name: "Dockerfile", text: "FROM a\r\nRUN make", firstLine: 2, lastLine: 2 });
  assert.equal(
    stderr.read(),
    `#1 make
#1 1.000 99%
#1 ...

#2 copy
#2 CACHED

#1 make
#1 1.000 é
#1 ERROR: exit code: 2

------
 > make:
1.000 99%
1.000 é
------
Dockerfile:2
--------------------
   1 |     FROM a
   2 | >>> RUN make
--------------------
`,
  );
});

test("a small terminal shows the running steps", () => {
  const running = new Step(1, vertex("make everything there is"));
  running.addLog(log("cc a.c\n"));
  const steps = [running, ...["a", "b"].map((name) => new Step(2, vertex(name, { cached: true, completed })))];
  assert.deepEqual(
    frameOf(steps, { columns: 26, rows: 5, hasColours: false, startedAtMs: 0, nowMs: 3_000, isLast: false }),
    ["[+] Building 3.0s (2/3)", " => make everything… 3.0s", " => => # cc a.c", " => CACHED b         2.0s"],
  );
});
