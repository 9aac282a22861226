// Tests the Dockerfile parser on differently saved, invalid and random files.

import assert from "node:assert/strict";
import { test } from "node:test";
import { parseDockerfile, parseInstruction } from "../../../../agent/builder/dockerfile/parse.ts";
import type { Dockerfile } from "../../../../agent/builder/dockerfile/types.ts";
import { BuildError } from "../../../../agent/builder/error.ts";
import { isSwarmError } from "../../../../proto/base/errors.ts";
import { seededRandom } from "../../../../proto/base/random.ts";
import { randomText } from "./support/random-text.ts";

const parse = (text: string | Buffer): Dockerfile => parseDockerfile(Buffer.from(text), "web.Dockerfile");
const reads = (text: string, wanted: object): void => {
  const found = Object.entries(parseInstruction(text)).filter(([key]) => key in wanted);
  assert.deepEqual(Object.fromEntries(found), wanted, text);
};

test("parses the same however the file was saved", () => {
  const text = "# escape=`\nARG V=1\nfrom a:$V as Web\nENV a=é `\n # why\n b=2\nRUN <<E\necho ü\nE\n";
  const clean = parse(text);
  assert.equal(clean.stages[0]?.name, "web");
  assert.deepEqual(
    clean.stages[0].instructions.map(({ lines }) => [lines.first, lines.last]),
    [
      [4, 6],
      [7, 9],
    ],
  );
  const utf16 = (): Buffer => Buffer.from(`\uFEFF${text}`, "utf16le");
  const saved = [`\uFEFF${text}`, text.replaceAll("\n", "\r\n"), text.replaceAll("\n", "\r"), text.trim()];
  for (const each of [...saved, utf16(), utf16().swap16()]) assert.deepEqual(parse(each), clean);
  assert.throws(() => parse(Buffer.from(text, "latin1")), /line 4: .*Latin-1/);
  assert.throws(() => parse(Buffer.from(text, "utf16le")), /line 1: .*UTF-16/);
  assert.equal(parse(Buffer.from("# é\nFROM a", "latin1")).stages.length, 1);
});

test("here-documents", () => {
  const one = { name: "A", content: "# $x \\\n\n", expands: true };
  const two = { name: "B b", content: "y\n", expands: false };
  const copy = "COPY <<A f <<-'B b' /d/\n# $x \\\n\nA\n\ty\n\tB b";
  reads(copy, { heredocs: [one, two], sources: ["f"], destination: "/d/" });
  reads('RUN cat 3<< "B b" >f\ny\nB b', { heredocs: [two] });
  for (const line of ["echo '<<A'", "cat <<<A", "echo $(( 1 << 2 ))", '["<<A"]'])
    reads(`RUN ${line}`, { heredocs: [] });
  const trigger = parseInstruction(`ONBUILD ${copy}`);
  assert.ok(trigger.kind === "ONBUILD");
  reads(trigger.value, { heredocs: [one, two] });
});

test("flags", () => {
  reads('RUN --mount=Type=cache,target="/a b",ro --network=none [ -f x ]', {
    mounts: [
      [
        { key: "type", value: "cache" },
        { key: "target", value: "/a b" },
        { key: "ro", value: undefined },
      ],
    ],
    network: "none",
    command: { form: "shell", line: "[ -f x ]" },
  });
  reads("ADD --link --exclude=a --exclude=b --unpack=FALSE x y", { link: true, excludes: ["a", "b"], unpack: false });
  reads("HEALTHCHECK --interval=1s --retries=2 cmd a  b", {
    check: { Test: ["CMD-SHELL", "a  b"], Interval: 1e9, Retries: 2 },
  });
});

test("an error names the file, the line and the offending text", () => {
  const mistakes = {
    "COYP a b": "unknown instruction: COYP (did you mean COPY?)",
    "RUN\u00A0make": "non-breaking space",
    "COPY --form=x a b": "unknown flag: --form (did you mean --from?)",
    "COPY --from x a b": "missing a value on flag: --from",
    "COPY --link --link a b": "duplicate flag",
    "COPY a <<E\nE": "heredoc as a destination",
    "ENV a=1 \\\n b": `can't find = in "b"`,
    "RUN <<E\n E": 'unterminated heredoc: missing a line with only "E"',
    "RUN --network=lan x": '"lan"',
    "HEALTHCHECK --interval=5 CMD x": '"5"',
    "FROM a AS 1st": '"1st"',
  };
  for (const [text, words] of Object.entries(mistakes))
    assert.throws(
      () => parse(`FROM a\n\n${text}`),
      (error) => {
        assert.ok(error instanceof BuildError && error.message.includes(words), String(error));
        return error.source.name === "web.Dockerfile" && error.source.lines.first === 3;
      },
    );
  assert.throws(() => parse("RUN x"), /needs a FROM/);
});

test("warns only about frontends other than Docker's", () => {
  assert.deepEqual(parse("# syntax=docker.io/docker/dockerfile:1.7-labs\nFROM a").warnings, []);
  assert.match(parse("#syntax = me/mine\nFROM a").warnings[0]?.text ?? "", /Ignoring the frontend "me\/mine"/);
});

test("enforces size limits", () => {
  assert.throws(() => parse("FROM a\n".repeat(10_001)), /too many instructions: the limit is 10000/);
  assert.throws(() => parse("#".repeat(3_000_000)), /larger than 2 MiB/);
  assert.equal(parse(`FROM a\nRUN ${"x \\\n\n".repeat(50_000)}`).warnings.length, 100);
});

test("a random file is either rejected with a message or parses the same with a continuation anywhere", () => {
  const random = seededRandom(18);
  const keywords = "RUN COPY ADD ENV ARG CMD ONBUILD HEALTHCHECK VOLUME FROM USER".split(" ");
  const words = [" ", " ", " a", "b=", '"', "'", "[", "]", ",", "--", "--link", "--mount=", "<<", "$", "é", "CMD "];
  const outcome = (line: string): string => {
    try {
      return JSON.stringify(parse(`FROM a\n${line}`), (key, value: unknown) => (key === "lines" ? undefined : value));
    } catch (error) {
      assert.ok(isSwarmError(error, "InvalidArgument"), line);
      return error.message;
    }
  };
  for (let round = 0; round < 2_000; round++) {
    const line = `${keywords[round % keywords.length] ?? ""} ${randomText(random, words, 8)}`.trim();
    const at = random.int(0, line.length);
    assert.equal(outcome(`${line.slice(0, at)}\\ \r\n # c\n${line.slice(at)}`), outcome(line), line);
  }
});
