// Replays the recorded classic builds: two from the docker CLI, and raw POST /build responses.

import assert from "node:assert/strict";
import { readFileSync, readdirSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { gzipSync } from "node:zlib";
import { writeTar } from "../../../deploy/packaging/demo-image/tar-writer.ts";
import type { ApiClient } from "../../support/servers/api-client.ts";
import type { Player } from "./player.ts";

const DOCKERFILE = "FROM busybox\nARG X=1\nCOPY hello /hello\nRUN echo $X > /x && cat /hello\nLABEL a=b\n";

/**
 * Expected errors by recording number. They use BuildKit's wording and status 400, where Docker returns 500 for some.
 */
const REFUSALS: Readonly<Record<string, RegExp>> = {
  "07": /line 2: unknown instruction: FOO/,
  "09": /open nope: no such file/,
  "10": /invalid reference format/,
  "11": /invalid buildargs/,
  "12": /open Dockerfile: no such file/,
  "13": /invalid tar archive/,
  "14": /target stage "zz" could not be found/,
  "15": /invalid version "3"/,
};

/**
 * In tsswarm only RUN uses a container, labels are not a step, and, as in BuildKit, unused arguments give no warning.
 */
const NOT_COMPARED = /^( ---> |Removing intermediate|Step \d : LABEL l=v|\[Warning\] One or more build-args)/;

export async function playBuilds(player: Player): Promise<void> {
  const files = Object.entries({ Dockerfile: DOCKERFILE, hello: "hey\n" });
  await player.play("build build_legacy", {
    archive: writeTar(files.map(([path, text]) => ({ path, data: Buffer.from(text) }))),
  });
}

export async function checkRawBuild(api: ApiClient, file: string): Promise<void> {
  const recorded = readFileSync(file, "utf8");
  const [, target = "", body = ""] = /^> (POST \S+) +\(body: (\S+)\)/.exec(recorded) ?? [];
  const { status, text } = await api.call(target, contextOf(join(dirname(file), "contexts", body)));
  const refusal = REFUSALS[basename(file).slice(0, 2)];
  assert.equal(status, refusal === undefined ? 200 : 400, text);
  if (refusal === undefined) assert.deepEqual(linesOf(text), linesOf(recorded));
  else assert.match((JSON.parse(text) as { message: string }).message, refusal);
}

function contextOf(path: string): Buffer {
  if (path.endsWith(".gz")) return gzipSync(contextOf(path.slice(0, -".gz".length)));
  if (path.endsWith("empty.tar")) return Buffer.alloc(0);
  if (path.endsWith("cut.tar")) return contextOf(join(dirname(path), "ok.tar")).subarray(0, 520);
  const dir = path.slice(0, -".tar".length);
  return writeTar(readdirSync(dir).map((name) => ({ path: name, data: readFileSync(join(dir, name)) })));
}

/** Sorted, because a step's stdout and stderr are not ordered. */
function linesOf(answer: string): string[] {
  const messages = (answer.match(/^\{.*/gm) ?? []).map((line) => JSON.parse(line) as { stream?: string });
  const text = messages.map((message) => message.stream ?? `${JSON.stringify(message)}\n`).join("");
  const plain = text
    .replaceAll("\u001b[0m", "")
    .replace(/[0-9a-f]{12,64}/g, "ID")
    .replace(/^(Step \d)\/\d/gm, "$1");
  return plain
    .split("\n")
    .filter((line) => !NOT_COMPARED.test(line))
    .sort();
}
