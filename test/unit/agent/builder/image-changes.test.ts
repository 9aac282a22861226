// `import --change` and `commit --change`: the accepted instructions, and the errors for the others.

import assert from "node:assert/strict";
import { test } from "node:test";
import { fc } from "../../../support/fast-check.ts";
import { withChanges } from "../../../../agent/builder/commit-changes.ts";
import { isSwarmError } from "../../../../proto/base/errors.ts";

test("each instruction sets its part of the configuration", () => {
  assert.deepEqual(
    withChanges({}, [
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
      Env: ["A=2", "B=two words", "C=$x", "D=four words"],
      ExposedPorts: { "80/tcp": {}, "53/udp": {}, "8000/tcp": {}, "8001/tcp": {}, "8002/tcp": {} },
      Labels: { a: "b", "c d": "e f" },
      StopSignal: "SIGQUIT",
      User: "1000:100",
      WorkingDir: "/srv/data",
      Volumes: { "/a": {}, "/b": {}, "/c": {}, "/d": {} },
    },
  );
});

test("rejects an unknown or invalid instruction by name", () => {
  const cases: readonly (readonly [string, RegExp])[] = [
    ["RUN make", /RUN is not a valid change command/],
    ["constructor x", /CONSTRUCTOR is not a valid change command/],
    ["USER", /USER requires exactly one argument/],
    ["ENV =x", /ENV names can not be blank/],
    ["ENV A=a\0b", /NUL byte/],
    ["EXPOSE http", /invalid containerPort: http/],
    ["EXPOSE 70000", /invalid containerPort: 70000/],
    ["EXPOSE 90-80", /invalid containerPort: 90-80/],
    ["STOPSIGNAL SIGNOPE", /invalid signal: SIGNOPE/],
    ['LABEL a="b', /looking for matching double-quote/],
    [`CMD ${"x".repeat(70_000)}`, /line greater than max allowed size/],
  ];
  for (const [line, words] of cases) {
    assert.throws(
      () => withChanges({}, [line]),
      (error) => {
        assert.ok(isSwarmError(error, "InvalidArgument"), line);
        assert.match(error.message, words);
        return true;
      },
    );
  }
  assert.throws(
    () =>
      withChanges(
        {},
        Array.from({ length: 501 }, () => "USER a"),
      ),
    /too many changes: the limit is 500/,
  );
});

test("blank lines, a bare CMD and a USER with a space mean what they do in a Dockerfile", () => {
  assert.deepEqual(withChanges({}, ["", "CMD", "USER a b"]), { Cmd: ["/bin/sh", "-c"], User: "a b" });
});

test("any line is either accepted or rejected with InvalidArgument", async () => {
  const names = fc.constantFrom("CMD", "ENV", "LABEL", "EXPOSE", "VOLUME", "WORKDIR", "");
  await fc.assert(
    fc.property(names, fc.string(), (name, rest) => {
      try {
        withChanges({}, [`${name} ${rest}`]);
      } catch (error) {
        if (!isSwarmError(error, "InvalidArgument")) throw error;
      }
    }),
  );
});

test("variables are expanded, and ENTRYPOINT keeps a CMD from the same changes", () => {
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
