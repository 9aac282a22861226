// Rules of the source tree that the compiler does not check: import layers, purity, file length and dead files.
// Each failure states the reason for its rule.

import assert from "node:assert/strict";
import { test } from "node:test";
import { DEPLOY_ORDER, MANAGER_ORDER, layerOf } from "./layers.ts";
import { type SourceFile, codeOnly, projectFiles, readSources } from "./support/source-tree.ts";

/**
 * The entry points, including the index of the raft-ts package. All other source must be reachable from them: being
 * imported by a test does not count.
 */
const PROGRAMS =
  /^(deploy\/dashboard\/web\/(main\.tsx|assets\.d\.ts)|deploy\/(cli\/(start|main)|dashboard\/team\/main|packaging\/(command|daemon|dashboard|scan)|client\/index|daemon\/main|packaging\/(client\/(main|stand-ins)|demo\/main|demo-image\/build|haproxy\/main|package\/main))\.ts|(native|agent\/builder)\/[a-z-]+\/[a-z-]+-worker\.ts|agent\/(dns-stand-in|lease-keeper)\.ts|manager\/raft\/index\.ts)$/;
const TESTS =
  /^test\/(.*\.test\.ts|run\.ts|bench\/.*\.ts|mutants\/(run|simulated|reword\/(main|lenient))\.ts|releases\/(make|proto-image)\.ts|dashboard\/screenshot\.ts|(sim|fuzz)\/main\.ts|volumes\/support\/killed-node\.ts|security\/support\/call-with-identity\.ts)$/;

const sources = readSources(/\.tsx?$/).filter((file) => !file.path.startsWith("proto/gen/"));

function problems(check: (file: SourceFile) => readonly string[]): readonly string[] {
  return sources.flatMap((file) => check(file).map((problem) => `${file.path}: ${problem}`));
}

function isOurs(specifier: string): boolean {
  return /^(proto|native|manager|agent|deploy|test)\//.test(specifier);
}

test("every source file has a layer", () => {
  assert.deepEqual(
    problems((file) => (layerOf(file.path) === undefined ? ["matches no entry in LAYERS"] : [])),
    [],
  );
});

test("files import only what their layer allows", () => {
  const found = problems((file) => {
    const layer = layerOf(file.path);
    if (layer === undefined) return [];
    return file.imports.flatMap((specifier) => {
      if (isOurs(specifier)) {
        const own = layer.files.test(specifier) && layerOf(specifier) === layer;
        return own || layer.may.test(specifier)
          ? []
          : [`${layer.name} may not import ${specifier}: layering keeps each component testable in isolation`];
      }
      return layer.packages.test(specifier)
        ? []
        : [`${layer.name} may not import ${specifier}: each package is confined to the layers that need it`];
    });
  });
  assert.deepEqual(found, []);
});

test("imports within deploy/ point downward", () => {
  const entryOf = (path: string): string => /^deploy\/([^/]+)/.exec(path)?.[1] ?? "";
  const found = problems(({ imports, path }) => {
    const own = entryOf(path);
    if (own === "") return [];
    const row = DEPLOY_ORDER.findIndex((entries) => entries.includes(own));
    if (row < 0) return ["has no row in DEPLOY_ORDER"];
    const allowed = ["", own, ...DEPLOY_ORDER.slice(0, row).flat()];
    return imports
      .filter((specifier) => !allowed.includes(entryOf(specifier)))
      .map((specifier) => `may not import ${specifier}: move what both need to a lower directory`);
  });
  assert.deepEqual(found, []);
});

test("imports within manager/ point downward", () => {
  const rankOf = (path: string): number =>
    MANAGER_ORDER.findIndex((entry) => `${path}/`.startsWith(`manager/${entry}/`));
  const found = problems(({ imports, path }) => {
    if (!path.startsWith("manager/")) return [];
    if (rankOf(path) < 0) return ["has no entry in MANAGER_ORDER"];
    return imports
      .filter((specifier) => rankOf(specifier) > rankOf(path))
      .map((specifier) => `may not import ${specifier}: move what both need to a lower directory, or inject it`);
  });
  assert.deepEqual(found, []);
});

test("a listing of manager/ shows its groups from high to low", () => {
  const groups = [...new Set(MANAGER_ORDER.map((entry) => entry.split("/")[0]))].filter((name) => name !== "index.ts");
  assert.deepEqual(groups.toReversed(), groups.toSorted());
});

test("pure layers use no clock, randomness or async code", () => {
  const found = problems((file) => {
    const code = codeOnly(file.text);
    return (layerOf(file.path)?.forbidden ?? []).flatMap((rule) => {
      const match = rule.code.exec(code);
      return match === null ? [] : [`has ${match[0]}: ${rule.because}`];
    });
  });
  assert.deepEqual(found, []);
});

test("only the client connects to the daemon", () => {
  const transport =
    /^(node:(https?|http2|tls)|proto\/rpc\/(call|channel)\.ts|proto\/base\/socket-links\.ts|deploy\/client\/transport\/(grpc|transports|http|open-http|hijacked|remote\/.*)\.ts)$/;
  const found = problems(({ imports, path, text }) => {
    if (!path.startsWith("deploy/cli/")) return [];
    const routes = text.match(/["`](GET|HEAD|POST|PUT|DELETE) [/$][^"`]*/g) ?? [];
    return [...imports.filter((each) => transport.test(each)), ...routes].map(
      (use) => `uses ${use}; add a method to deploy/client, which chooses the transport`,
    );
  });
  assert.deepEqual(found, []);
});

test("commands and operations wait and retry only through follow.ts", () => {
  const exempt = [
    // These displays refresh until they are interrupted.
    "deploy/cli/container/stats.ts",
    "deploy/cli/stats/live.ts",
    // It waits for a local process, not for the cluster.
    "deploy/cli/system/shutdown.ts",
  ];
  const sleepInLoop = /^( *)(for|while|do)\b(.*\n(?=\1 |\n))*.*\b(sleep|setTimeout)\(/m;
  const ownWait = /\bcontrol\.watch\(|"NotLeader"|base\/(backoff|retry)\.ts/;
  const found = sources.filter(
    ({ path, text }) =>
      /^deploy\/(cli|client\/operations)\//.test(path) && (sleepInLoop.test(text) || ownWait.test(text)),
  );
  assert.deepEqual(found.map(({ path }) => path).sort(), exempt);
});

test("no file is longer than 500 lines", () => {
  const long = [...sources, ...readSources(/\.(c|h|css)$/)].filter((file) => file.lines > 500);
  assert.deepEqual(
    long.map((file) => `${file.path}: ${file.lines} lines; split it by concept`),
    [],
  );
});

test("every file starts with a header comment", () => {
  assert.deepEqual(
    problems((file) =>
      /^(#!.*\n)?\/\/ /.test(file.text) ? [] : ["must start with a // comment that states its purpose"],
    ),
    [],
  );
});

test("every file is reachable from an entry point", () => {
  const byPath = new Map(sources.map((file) => [file.path, file]));
  const reachedFrom = (entries: RegExp): ReadonlySet<string> => {
    const reached = new Set<string>();
    const visit = (path: string): void => {
      const file = byPath.get(path);
      if (file === undefined || reached.has(path)) return;
      reached.add(path);
      for (const specifier of file.imports) visit(specifier);
    };
    for (const file of sources) if (entries.test(file.path)) visit(file.path);
    return reached;
  };
  const shipped = reachedFrom(PROGRAMS);
  const tested = reachedFrom(TESTS);
  const dead = sources.filter(({ path }) => !(path.startsWith("test/") ? tested : shipped).has(path));
  assert.deepEqual(
    dead.map(({ path }) => `${path}: not reachable from any entry point; delete it`),
    [],
  );
});

test("no file uses a banned construct", () => {
  const checked = sources.filter((file) => file.path !== "test/tidy.test.ts");
  const bans: readonly (readonly [RegExp, string])[] = [
    [/\bcatch\s*(\([^)]*\))?\s*\{\s*\}/, "an empty catch hides errors"],
    [/\.\.\.\{/, "spreading an object literal only saves lines: write its properties out"],
    [/\bexport default\b/, "use named exports, so that a symbol has the same name everywhere"],
    [
      /@ts-ignore|@ts-nocheck|eslint-disable(?!-next-line [a-z@/-]+ -- )/,
      "disable a check only for one line, and state the reason",
    ],
  ];
  const found = checked.flatMap((file) => {
    const text = codeOnly(file.text) + commentsOf(file.text);
    return bans.filter(([pattern]) => pattern.test(text)).map(([, because]) => `${file.path}: ${because}`);
  });
  assert.deepEqual(found, []);
});

function commentsOf(text: string): string {
  return [...text.matchAll(/\/\*[\s\S]*?\*\/|\/\/[^\n]*/g)].map((match) => match[0]).join("\n");
}

test("no file contains a host-specific path or an unfinished-work marker", () => {
  const words = [
    ["/work", "main"].join("/"),
    ["/work", "shared"].join("/"),
    [".", "library"].join(""),
    ["TO", "DO"].join(""),
    ["FIX", "ME"].join(""),
  ];
  const named = readSources(/\.(tsx?|css|mjs|c|h|md|json|proto|sh)$|Makefile$|^deploy\/bin\//)
    .filter((file) => file.path !== "package-lock.json")
    .flatMap((file) =>
      words.filter((word) => file.text.includes(word)).map((word) => `${file.path}: contains "${word}"`),
    );
  assert.deepEqual(named, []);
});

test("the top level contains only known directories and files", () => {
  const known =
    /^(package\.json|package-lock\.json|tsconfig\.json|(README|CONTRIBUTING|SECURITY|CHANGELOG)\.md|LICENSE|\.[a-z-]+(\.json)?|\.ci|\.github|docs|proto|native|manager|agent|deploy|test)$/;
  const top = new Set(projectFiles().map((path) => path.split("/")[0] ?? ""));
  assert.deepEqual(
    [...top].filter((name) => !known.test(name)),
    [],
  );
});
