// Tests build planning from a Dockerfile: stages, variables, and errors detected before anything runs.

import assert from "node:assert/strict";
import { test } from "node:test";
import { parseDockerfile } from "../../../../agent/builder/dockerfile/parse.ts";
import { BuildError, blameIn } from "../../../../agent/builder/error.ts";
import { Planner, type PlannerOptions } from "../../../../agent/builder/plan/planner.ts";
import type { Plan } from "../../../../agent/builder/plan/types.ts";
import { titlesOf } from "../../../../agent/builder/solve/titles.ts";
import { withWorkGroup } from "../../../../agent/builder/work.ts";
import { systemClock as clock } from "../../../../proto/base/clock.ts";

const machine = { os: "linux", architecture: "arm64", variant: "" };

const image: PlannerOptions["image"] = (name) => {
  const config = {
    Env: ["PATH=/bin"],
    Cmd: ["sh"],
    OnBuild: name === "triggers" ? ["ENV T=$PATH", "COPY --from=a /f ."] : [],
  };
  return Promise.resolve({
    name,
    id: name,
    layers: [],
    platform: machine,
    configBytes: new Uint8Array(),
    document: { ...machine, config, created: "", diffIds: [] },
  });
};

function plan(text: string, request: PlannerOptions["request"] = {}, contextDateS?: number): Promise<Plan> {
  const file = { name: "Dockerfile", bytes: Buffer.from(text) };
  return withWorkGroup(new AbortController().signal, (work) =>
    new Planner({
      dockerfile: parseDockerfile(file.bytes, file.name),
      blame: blameIn(file),
      clock,
      image,
      contextDateS: () => Promise.resolve(contextDateS),
      hostPlatform: machine,
      targetPlatform: { ...machine, isExact: false },
      request,
      work,
    }).plan(),
  );
}

const names = (planned: Plan): readonly string[] =>
  [...titlesOf([], planned).values()].map(({ name }) => name).filter(Boolean);

test("a plan has the stages that its target needs, including through ONBUILD triggers", async () => {
  const planned = await plan(
    "FROM x AS a\nFROM y AS unused\nEXPOSE bad\nFROM triggers AS b\nONBUILD run make\nFROM b AS c\nFROM z",
    { target: "C" },
  );
  assert.deepEqual(names(planned), [
    "[a 1/1] FROM x",
    "[b 1/2] FROM triggers",
    "[b 2/2] COPY --from=a /f .",
    "[c 1/1] RUN make",
  ]);
  assert.deepEqual(planned.target.settings.config, { Env: ["PATH=/bin", "T=/bin"], Cmd: ["sh"] });
});

test("a named context replaces an image or a stage", async () => {
  const namedContexts = new Map(["x", "a"].map((name) => [name, { kind: "image", ref: `new-${name}` }] as const));
  const planned = await plan("FROM y AS a\nRUN old\nFROM docker.io/library/x:latest AS b\nCOPY --from=a f f", {
    namedContexts,
  });
  assert.deepEqual(names(planned), ["[a 1/1] FROM new-a", "[b 1/2] FROM new-x", "[b 2/2] COPY --from=a f f"]);
});

test("arguments apply where they are declared, and appear in the history", async () => {
  const text =
    "ARG G=$TARGETOS\nFROM x-$G\nENV A=[$G$TARGETARCH]\nARG G TARGETARCH N=1 UNSET\nENV A=2 B=$A\nRUN make\nADD https://u:pw@files.invalid/f .";
  const { target } = await plan(text, { args: new Map([["N", "given"]]) });
  assert.equal(target.image?.name, "x-linux");
  assert.deepEqual(
    target.steps.map(({ createdBy }) => createdBy),
    [
      "ENV A=[]",
      "ARG G=linux TARGETARCH=arm64 N=given UNSET",
      "ENV A=2 B=[]",
      "RUN |3 G=linux TARGETARCH=arm64 N=given /bin/sh -c make",
      "ADD https://xxxxx@files.invalid/f .",
    ],
  );
});

test("rejects an unbuildable Dockerfile with the line number", async () => {
  const refusals = {
    "COPY --from=a f f": /circular dependency/,
    "COPY --from=b f f\nFROM a AS b": /needs to be defined before/,
    "COPY --from=$X f f": /variable expansion is not supported/,
    "FROM --platform=windows/amd64 x": /only linux images can be built/,
    "FROM $NONE": /should not be blank/,
    "EXPOSE 70000": /invalid containerPort/,
    "RUN --mount=type=volume,dst=/a x": /unsupported mount type/,
    "RUN --mount=type=cache x": /target/,
    "RUN --mount=dst=/a,uid=1 x": /unexpected key 'uid'/,
    "RUN --mount=type=secret,id=a,mode=9 x": /invalid value 9 for mode/,
  };
  for (const [line, sentence] of Object.entries(refusals))
    await assert.rejects(
      plan(`FROM x AS a\n${line}`),
      (error) => error instanceof BuildError && sentence.test(error.message) && error.source.lines.first === 2,
    );
});

test("rejects values that grow exponentially, but accepts a long chain of stages", async () => {
  const large = `FROM x\nENV a=12345678\n${"ENV a=$a$a\n".repeat(14)}`;
  for (const more of [`LABEL ${"b=$a ".repeat(1_000)}`, "RUN x\n".repeat(1_000)])
    await assert.rejects(plan(large + more), /too large/);
  const chain = Array.from({ length: 500 }, (_, n) => `FROM s${n} AS s${n + 1}\nCOPY --from=s${n} f f`);
  assert.equal((await plan(chain.join("\n"))).stages.length, 500);
});

test("accepts thousands of short variables", async () => {
  const lines = Array.from({ length: 2_000 }, (_, n) => `ENV A${n}=9000`);
  const { target } = await plan(["FROM x", ...lines, "RUN env"].join("\n"));
  assert.equal(target.settings.config.Env?.length, 2_001);
});

test("SOURCE_DATE_EPOCH=context becomes the context's date, or unset if it has none", async () => {
  const seen = ({ epochS, target }: Plan): unknown => [epochS, target.steps[0]?.createdBy];
  const stage = "FROM x\nARG SOURCE_DATE_EPOCH";
  const args = new Map([["SOURCE_DATE_EPOCH", "context"]]);
  assert.deepEqual(seen(await plan(stage, { args }, 7)), [7, "ARG SOURCE_DATE_EPOCH=7"]);
  assert.deepEqual(seen(await plan(`ARG SOURCE_DATE_EPOCH=context\n${stage}`, {}, 7)), [7, "ARG SOURCE_DATE_EPOCH=7"]);
  assert.deepEqual(seen(await plan(stage, { args })), [undefined, "ARG SOURCE_DATE_EPOCH"]);
});
