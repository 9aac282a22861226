// Tests real Compose and env files as editors save them. Each gives the same result as a clean file, or an error with
// the cause.

import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { after, test } from "node:test";
import { diskFiles } from "../../../../../deploy/client/operations/stack/load.ts";
import { readInput } from "../../../../../deploy/client/small-files.ts";
import { printedWeb, web } from "./support/project.ts";

const cwd = mkdtempSync(join(tmpdir(), "tsswarm-compose-"));
after(() => rmSync(cwd, { recursive: true }));

type Save = (text: string) => string | Buffer;

function read(save: Save): unknown {
  writeFileSync(join(cwd, "compose.yml"), save(web("env_file: a.env", "user: |", "  Zoë", "  two")));
  writeFileSync(join(cwd, "a.env"), save("A=Köln\nB=2\n"));
  return printedWeb("", { cwd, files: diskFiles() });
}

const SAME: Readonly<Record<string, Save>> = {
  "with CRLF": (text) => text.replaceAll("\n", "\r\n"),
  "with CR": (text) => text.replaceAll("\n", "\r"),
  "with a byte-order mark": (text) => `\uFEFF${text}`,
  "as UTF-16": (text) => Buffer.from(`\uFEFF${text}`, "utf16le"),
  "as big-endian UTF-16": (text) => Buffer.from(`\uFEFF${text}`, "utf16le").swap16(),
};

for (const [how, save] of Object.entries(SAME))
  test(`saved ${how}`, () => {
    assert.deepEqual(read(save), { env_file: ["a.env"], environment: { A: "Köln", B: "2" }, user: "Zoë\ntwo\n" });
  });

test("rejects an unreadable file with the cause", () => {
  assert.throws(() => read((text) => Buffer.from(text, "latin1")), /compose.yml: line 6 is not UTF-8/);
  assert.throws(() => read((text) => text.replaceAll("  ", "\t")), /compose.yml:2: .*Tabs/);
  assert.throws(() => read((text) => text.replaceAll("  ", "\u00A0\u00A0")), /compose.yml:2: .*no-break space/);
  assert.throws(() => read(() => "#".repeat(5_000_000)), /compose.yml is larger than 4MiB/);
  assert.throws(() => read((text) => text.replace("image: ", "image:\u00A0")), /compose.yml:3: .*no-break space/);
  assert.throws(() => read((text) => `\`\`\`yaml\n${text}`), /compose.yml:1: .*Markdown/);
  assert.throws(() => diskFiles().text(cwd), /open .*directory/);
});

test("standard input is treated as a file in the current directory", async () => {
  const files = diskFiles(await readInput(Readable.from([Buffer.from(web("volumes: ['./a:/a']"))])));
  assert.deepEqual(printedWeb("", { paths: ["-"], files }), {
    volumes: [{ type: "bind", source: "/app/a", target: "/a" }],
  });
});
