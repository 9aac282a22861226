// Turns the build conformance cases into tests. Each case's status, configuration and files are compared with the
// result of Docker's classic builder, or with the override in expected-differences.ts.

import assert from "node:assert/strict";
import { existsSync, readFileSync, readdirSync, statSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { test } from "node:test";
import { parseArgs } from "node:util";
import type { BuildRequest } from "../../../agent/index.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import type { TarMember } from "../../../proto/base/tar-blocks.ts";
import { conformanceFiles } from "../../raft/support/conformance.ts";
import { filesOf, listing } from "./image-files.ts";
import { BASE, type BuildNode, type Built, contextOf } from "./node.ts";
import { WANTED } from "./expected-differences.ts";

const MTIME_S = 1_600_000_000;

export function testCases(node: BuildNode, takes: (dockerfile: string, index: number) => boolean): void {
  for (const [index, dir] of conformanceFiles("build", { ending: "/status" }).map(dirname).entries()) {
    const why = WANTED[basename(dir)]?.why;
    if (takes(linesOf(join(dir, "context/Dockerfile")).join("\n"), index))
      test(`${basename(dir)} ${why === undefined ? "is as with Docker" : `differs: ${why}`}`, () => check(node, dir));
  }
}

async function check(node: BuildNode, dir: string): Promise<void> {
  const wanted = WANTED[basename(dir)];
  const status = wanted === undefined ? linesOf(join(dir, "status"))[0] : (wanted.status ?? "0");
  const building = node.build("", requestOf(dir));
  if (status !== "0") {
    await assert.rejects(
      building,
      (error) => isSwarmError(error) && error.code !== "Internal" && (error.details["exitCode"] ?? "1") === status,
    );
    return;
  }
  const built = await building;
  const recorded = linesOf(join(dir, "config.json")).join("");
  const config = await configOf(node, built);
  assert.deepEqual(config, { ...(recorded === "" ? config : (JSON.parse(recorded) as object)), ...wanted?.config });
  const [head = `# on top of: ${wanted?.base ?? BASE}`, ...lines] = linesOf(join(dir, "files.txt"));
  const base = head.replace("# on top of: ", "");
  const files = await built.files();
  const [before, after] = [listing(base === "nothing" ? new Map() : await filesOf(node.images, base)), listing(files)];
  const changed = [...new Set([...before.keys(), ...after.keys()])].filter(
    (path) => before.get(path) !== after.get(path),
  );
  const owned = lines.map((line) => line.replace(/\d+:\d+/, wanted?.owner ?? "$&"));
  const expected = new Map([...owned, ...(wanted?.files ?? [])].map((line) => [line.split("\t")[5], line]));
  for (const path of wanted?.without ?? []) expected.delete(path);
  assert.deepEqual(
    changed.map((path) => after.get(path) ?? `gone\t\t\t\t\t${path}`).sort(),
    [...expected.values()].sort(),
  );
  for (const [seconds, path = ""] of linesOf(join(dir, "times.txt")).map((line) => line.split("\t")))
    assert.equal(String(files.get(path)?.mtimeNs), `${seconds}000000000`, path);
}

/** The fields that are set. */
async function configOf({ images }: BuildNode, { id }: Built): Promise<object> {
  const { author, config } = JSON.parse(Buffer.from((await images.inspect(id)).configJson).toString()) as {
    author?: string;
    config: object;
  };
  return Object.fromEntries(
    Object.entries({ ...config, Author: author }).filter(([, value]) => Object.keys(value ?? {}).length > 0),
  );
}

function requestOf(dir: string): Partial<BuildRequest> {
  const list = { type: "string", multiple: true } as const;
  const options = {
    "build-arg": list,
    label: list,
    target: { type: "string" },
    file: { type: "string", short: "f" },
  } as const;
  const { values } = parseArgs({ args: linesOf(join(dir, "args")), options });
  const pairs = (words: readonly string[] = []): ReadonlyMap<string, string> =>
    new Map(
      words.filter((word) => word.includes("=")).map((word) => [word.replace(/=.*/, ""), word.replace(/.*?=/, "")]),
    );
  return {
    context: contextOf(membersOf(dir)),
    dockerfile: { name: values.file?.replace("{}/", "") ?? "" },
    target: values.target ?? "",
    args: pairs(values["build-arg"]),
    labels: pairs(values.label),
    noCache: true,
  };
}

/** The context, with the steps of `prepare`. */
function membersOf(dir: string): Readonly<Record<string, Omit<TarMember, "path">>> {
  const members: Record<string, Omit<TarMember, "path">> = {};
  const put = (path: string, member: Omit<TarMember, "path">): void => {
    if (dirname(path) !== ".") put(dirname(path), { type: "5" });
    const name = Buffer.from(path).toString("latin1");
    members[name] = { mtimeS: MTIME_S, ...members[name], ...member };
  };
  for (const path of readdirSync(join(dir, "context"), { recursive: true, encoding: "utf8" })) {
    const file = join(dir, "context", path);
    put(path, statSync(file).isDirectory() ? { type: "5" } : { data: readFileSync(file) });
  }
  for (const [verb, first = "", second = ""] of linesOf(join(dir, "prepare")).map((line) => line.split(" "))) {
    if (verb === "dir") put(first, { type: "5" });
    else if (verb === "many")
      for (let n = 0; n < Number(second); n++) put(`${first}/f${n}`, { data: Buffer.from(`${n}\n`) });
    else if (verb === "mode") put(second, { mode: Number.parseInt(first, 8) });
    else if (verb === "mtime") put(second, { mtimeS: Number(first) });
    else put(second, { type: verb === "symlink" ? "2" : "1", linkPath: first });
  }
  return members;
}

function linesOf(path: string): string[] {
  return existsSync(path) ? readFileSync(path, "utf8").split("\n").filter(Boolean) : [];
}
