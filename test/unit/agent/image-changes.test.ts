// `image import --change`: the instructions that are taken, and what is said of the others.

import assert from "node:assert/strict";
import { test } from "node:test";
import { fc } from "../../support/fast-check.ts";
import { withChanges } from "../../../agent/build/commit-changes.ts";
import { applyChanges } from "../../../agent/image/changes.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";

test("each instruction sets its part of the configuration", () => {
  assert.deepEqual(
    applyChanges({}, [
      'ENTRYPOINT ["/bin/app", "-v"]',
      "CMD echo hello world",
      "ENV A=1 B=\"two words\" C='$x'",
      "env D four words",
      "ENV A=2",
      "EXPOSE 80 53/udp 8000-8002/tcp",
      'LABEL a=b "c d"="e f"',
      "STOPSIGNAL SIGQUIT",
      "USER 1000:100",
      "WORKDIR /srv",
      "WORKDIR data",
      'VOLUME ["/a", "/b"]',
      "VOLUME /c /d",
    ]),
    {
      Entrypoint: ["/bin/app", "-v"],
      Cmd: ["/bin/sh", "-c", "echo hello world"],
      Env: ["B=two words", "C=$x", "D=four words", "A=2"],
      ExposedPorts: { "80/tcp": {}, "53/udp": {}, "8000/tcp": {}, "8001/tcp": {}, "8002/tcp": {} },
      Labels: { a: "b", "c d": "e f" },
      StopSignal: "SIGQUIT",
      User: "1000:100",
      WorkingDir: "/srv/data",
      Volumes: { "/a": {}, "/b": {}, "/c": {}, "/d": {} },
    },
  );
});

test("what is no instruction, or a wrong one, is refused by name", () => {
  const cases: readonly (readonly [string, RegExp])[] = [
    ["RUN make", /RUN is not a valid change command/],
    ["", /not a valid change command/],
    ["constructor x", /not a valid change command/],
    ["CMD", /CMD requires at least one argument/],
    ["ENV =x", /NAME=VALUE/],
    ["EXPOSE http", /port like 80/],
    ["EXPOSE 70000", /port like 80/],
    ["EXPOSE 90-80", /port like 80/],
    ["USER a b", /exactly one/],
    ["STOPSIGNAL SIGNOPE", /is no signal/],
    ['LABEL a="b', /quote is not closed/],
    [`CMD ${"x".repeat(70_000)}`, /too long/],
  ];
  for (const [line, words] of cases) {
    assert.throws(
      () => applyChanges({}, [line]),
      (error) => {
        assert.ok(isSwarmError(error, "InvalidArgument"), line);
        assert.match(error.message, words);
        return true;
      },
    );
  }
  assert.throws(
    () =>
      applyChanges(
        {},
        Array.from({ length: 501 }, () => "USER a"),
      ),
    /more than 500/,
  );
});

test("any line is either taken or refused as InvalidArgument", () => {
  const names = fc.constantFrom("CMD", "ENV", "LABEL", "EXPOSE", "VOLUME", "WORKDIR", "");
  fc.assert(
    fc.property(names, fc.string(), (name, rest) => {
      try {
        applyChanges({}, [`${name} ${rest}`]);
      } catch (error) {
        if (!isSwarmError(error, "InvalidArgument")) throw error;
      }
    }),
  );
});

test("those of a commit fill variables in, and keep their own CMD", () => {
  const changes = [
    'CMD ["$A"]',
    'ENTRYPOINT ["app"]',
    "LABEL a=$A b='$A' c=\"it's ${A}\" d=\\$A e=${B:-none} f=${A:+set}${B:+not}",
    "WORKDIR /$A",
    "HEALTHCHECK --interval=2s --retries=4 CMD test $A",
    "ONBUILD RUN make",
  ];
  assert.deepEqual(withChanges({ Env: ["A=x y"] }, changes), {
    Env: ["A=x y"],
    Cmd: ["$A"],
    Entrypoint: ["app"],
    Labels: { a: "x y", b: "$A", c: "it's x y", d: "$A", e: "none", f: "set" },
    WorkingDir: "/x y",
    Healthcheck: { Test: ["CMD-SHELL", "test $A"], Interval: 2e9, Retries: 4 },
    OnBuild: ["RUN make"],
  });
});
