// The CLI on other systems than Linux: what it sends to a node must still be in Linux's terms.

import assert from "node:assert/strict";
import * as fs from "node:fs";
import { constants, tmpdir } from "node:os";
import { Readable } from "node:stream";
import { after, test } from "node:test";
import { Command } from "commander";
import type { directoryLister } from "../../../../deploy/cli/build/files/walk.ts";
import type { addCp } from "../../../../deploy/cli/container/copy/cp.ts";
import type { Context } from "../../../../deploy/cli/context.ts";
import type { loadProject } from "../../../../deploy/docker/compose/load.ts";
import type { stackOf } from "../../../../deploy/docker/compose/stack/stack.ts";
import { TarReader } from "../../../../native/index.ts";
import { signalNumber } from "../../../../proto/base/signals.ts";
import { TAR_END, memberHeader } from "../../../../proto/base/tar-blocks.ts";
import { asOnWindows } from "../../../support/cli/as-on-windows.ts";

const windows = (await asOnWindows(
  "deploy/cli/build/files/walk.ts",
  "deploy/cli/container/copy/cp.ts",
  "deploy/docker/compose/load.ts",
  "deploy/docker/compose/stack/stack.ts",
)) as {
  readonly directoryLister: typeof directoryLister;
  readonly addCp: typeof addCp;
  readonly loadProject: typeof loadProject;
  readonly stackOf: typeof stackOf;
};

const dir = fs.mkdtempSync(`${tmpdir()}/tsswarm-windows-`);
after(() => fs.rmSync(dir, { recursive: true }));
fs.mkdirSync(`${dir}/app/src/ignored`, { recursive: true });
for (const name of ["outside", "app/src/run.sh", "app/src/ignored/a"]) fs.writeFileSync(`${dir}/${name}`, "x");
fs.chmodSync(`${dir}/app/src/run.sh`, 0o666);
fs.symlinkSync("src\\run.sh", `${dir}/app/link`);

/** Copies with a container whose /data is a directory, and whose archives have `members`. Returns what it received. */
async function cp(words: readonly string[], members: readonly string[] = []): Promise<readonly string[]> {
  const received: string[] = [];
  const header = { size: 0, mode: 0o755, uid: 0, gid: 0, mtimeS: 0 };
  const blocks = members.map((path) => memberHeader({ ...header, path, ...(path.endsWith("/") && { type: "5" }) }));
  const containers = {
    inspect: () => Promise.resolve({ Id: "1".repeat(64), Name: "/web" }),
    statPath: (_name: string, path: string) =>
      Promise.resolve({ mode: path === "/data" ? 2 ** 31 : 0, linkTarget: "" }),
    readArchive: () => Promise.resolve(Readable.from([...blocks, TAR_END])),
    writeArchive: async (
      _name: string,
      put: { readonly path: string; readonly archive: AsyncIterable<Uint8Array> },
    ) => {
      const reader = new TarReader({
        entry: ({ mode, path }) => void received.push(`${put.path} ${path} ${mode.toString(8)}`),
        data: () => undefined,
        end: () => undefined,
      });
      for await (const piece of put.archive) reader.push(piece);
    },
  };
  const command = new Command();
  const client = { containers: () => Promise.resolve(containers), isLimitedUser: () => Promise.resolve(false) };
  windows.addCp(command, { ...client, signal: new AbortController().signal, stdout: {} } as unknown as Context);
  await command.parseAsync(words, { from: "user" });
  return received;
}

test("a build context from Windows has Linux names and executable files, and nothing from outside it", () => {
  const list = (...paths: readonly string[]): readonly string[] =>
    [...windows.directoryLister(`${dir}/app`)({ paths, excludes: ["src/ignored"] })].map(
      ({ stat }) => `${stat.path} ${(stat.mode & 0o777).toString(8)} ${stat.linkPath}`,
    );
  assert.deepEqual(list("link"), ["link 755 src/run.sh", "src 755 ", "src/run.sh 755 "]);
  assert.deepEqual(list("..\\outside"), []);
});

test("cp on Windows uses Linux paths in the container, and takes a drive letter for a host path", async () => {
  const file = `${dir}/app/src/run.sh`.replaceAll("/", "\\");
  assert.deepEqual(await cp([file, "web:/data"]), ["/data run.sh 755"]);
  assert.deepEqual(await cp([file, "web:/data/start"]), ["/data start 755"]);
  await assert.rejects(cp(["C:\\absent", "web:/data"]), /C:\\absent: no such file/);
});

test("cp on Windows rejects a container's file name that would mean another path there", async () => {
  await cp(["web:/data", `${dir}\\copy`], ["data/", "data/plain"]);
  assert.deepEqual(fs.readdirSync(`${dir}/copy`), ["plain"]);
  for (const name of ["..\\escaped", "a:stream", "NUL.txt", ".. "])
    await assert.rejects(cp(["web:/data", `${dir}\\copy`], ["data/", `data/${name}`]), /not a valid name on this host/);
  assert.equal(fs.existsSync(`${dir}/escaped`), false);
});

test("a stack file on Windows reads local files by Windows paths, and mounts only Linux paths", () => {
  const stack = (volume: string): ReturnType<typeof stackOf> => {
    const texts: Readonly<Record<string, string>> = {
      "C:\\app\\compose.yml": `services: { web: { image: web, build: ./web, env_file: conf/a.env, volumes: ["${volume}"] } }
secrets: { key: { file: ~/key } }`,
      "C:\\app\\conf\\a.env": "A=1",
      "C:\\Users\\me\\key": "hush",
    };
    const text = (path: string): string => texts[path] ?? assert.fail(`${path} was read`);
    const files = { text, bytes: (path: string) => Buffer.from(text(path)) };
    const where = { paths: ["compose.yml"], cwd: "C:\\app", env: { USERPROFILE: "C:\\Users\\me" }, files };
    const project = windows.loadProject({ ...where, envFiles: [], profiles: [], interpolates: true });
    return windows.stackOf(project, "shop", { build: true });
  };
  const { builds, spec } = stack("/srv/data:/data");
  const container = spec.services[0]?.spec?.task?.container;
  assert.deepEqual([container?.env, container?.mounts[0]?.source], [["A=1"], "/srv/data"]);
  assert.ok(JSON.stringify(builds).includes(JSON.stringify("C:\\app\\web")));
  assert.throws(() => stack("./data:/data"), /"C:\\app\\data" is not an absolute Linux path/);
});

test("the built-in signal numbers are those of Linux", () => {
  for (const [name, number] of Object.entries(constants.signals)) assert.equal(signalNumber(name), number, name);
});
