// Compares the parser with BuildKit's recorded syntax trees and word expansion tables.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { expandWord, expandWords } from "../../../../agent/builder/dockerfile/expand.ts";
import { parseDockerfile } from "../../../../agent/builder/dockerfile/parse.ts";
import type { Statement } from "../../../../agent/builder/dockerfile/statement.ts";
import { readSyntax } from "../../../../agent/builder/dockerfile/syntax.ts";
import { testEachFile } from "../../../raft/support/conformance.ts";

const DOCKERFILES = { ending: "Dockerfile" };
const REFUSED = { code: "InvalidArgument" };
const quoted = (words: readonly string[]): string[] => words.map((word) => JSON.stringify(word));

function tree({ keyword, flags, args }: Statement, trigger?: Statement): string {
  const head = [keyword.toLowerCase(), ...(flags.length > 0 ? [`[${quoted(flags).join(" ")}]`] : [])];
  return `(${[...head, ...(trigger === undefined ? quoted(args) : [tree(trigger)])].join(" ")})`;
}

function hasItsTree(file: string): void {
  const trees = readSyntax(readFileSync(file)).statements.map((statement) => tree(statement, statement.trigger));
  assert.deepEqual([file, ...trees], [file, ...rows(file.replace(/Dockerfile$/, "result"))]);
}

function hasItsStages(file: string): void {
  hasItsTree(file);
  const froms = rows(file).filter((row) => row.startsWith("FROM "));
  assert.equal(parseDockerfile(readFileSync(file), file).stages.length, froms.length);
}

function hasItsLines(file: string): void {
  const spans = readSyntax(readFileSync(file)).statements.map(({ lines }) => `${lines.first}-${lines.last}`);
  assert.deepEqual(spans, ["5-5", "11-12", "17-31"]);
}

function rows(file: string): string[] {
  return readFileSync(file, "utf8")
    .split("\n")
    .filter((row) => row !== "" && !row.startsWith("#"));
}

function expandsAsOneWord(file: string): void {
  const variables = new Map(Object.entries({ PWD: "/home", SHELL: "bash", KOREAN: "한국어", NULL: "" }));
  for (const row of rows(file).filter((text) => !text.startsWith("W"))) {
    const [, text = "", wanted] = row.split("|").map((cell) => cell.trim());
    const expand = (): string => expandWord(text, { escape: "\\", variables });
    if (wanted === "error") assert.throws(expand, REFUSED, row);
    else assert.equal(expand(), wanted, row);
  }
}

function expandsAsWords(file: string): void {
  const variables = new Map<string, string>();
  for (const row of rows(file)) {
    const [, name, value = ""] = /^ENV (\w+)=(.*)/.exec(row) ?? [];
    const [text = "", wanted = ""] = row.split(" | ");
    const expand = (): string[] => expandWords(text.trim(), { escape: "\\", variables });
    if (name !== undefined) variables.set(name, value);
    else if (wanted === "error") assert.throws(expand, REFUSED, row);
    else assert.deepEqual(expand(), wanted.split(","), row);
  }
}

testEachFile("build/parser/good", hasItsTree, DOCKERFILES);
testEachFile("build/public", hasItsStages, DOCKERFILES);
testEachFile("build/parser/bad", (file) => assert.throws(() => readSyntax(readFileSync(file)), REFUSED), DOCKERFILES);
testEachFile("build/parser/lines", hasItsLines, DOCKERFILES);
testEachFile("build/parser/shell", expandsAsOneWord, { ending: "envVarTest" });
testEachFile("build/parser/shell", expandsAsWords, { ending: "wordsTest" });
