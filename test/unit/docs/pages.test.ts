// Checks the documentation's links, commands, flags, npm scripts, file names and terms against the repository.

import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { dirname, join, normalize } from "node:path";
import { test } from "node:test";
import { loadProgram, usageErrorOf } from "../../support/cli/cli-program.ts";
import { anchorsOf, codeWordsOf, commandsOf, linksOf, readPages } from "../../support/docs/documents.ts";
import { ROOT, projectFiles } from "../../support/source-tree.ts";

const pages = readPages();

/** `tsswarm lab exec m1 -- tsswarm node ls` is two commands. */
function withInner(words: readonly string[]): readonly (readonly string[])[] {
  const inner = words.indexOf("tsswarm", 1);
  return inner < 0 ? [words] : [words, words.slice(inner)];
}

test("links point to existing pages and headings", () => {
  const broken = pages.flatMap((page) =>
    linksOf(page).flatMap((link) => {
      const [to = "", anchor] = link.split("#");
      const path = to === "" ? page.path : normalize(join(dirname(page.path), to));
      if (!existsSync(join(ROOT, path))) return [`${page.path}: ${link} does not exist`];
      const target = pages.find((each) => each.path === path);
      const isThere = anchor === undefined || (target !== undefined && anchorsOf(target).includes(anchor));
      return isThere ? [] : [`${page.path}: ${path} has no heading for #${anchor}`];
    }),
  );
  assert.deepEqual(broken, []);
});

test("each page under docs/ can be reached from the README", () => {
  const reached = new Set<string>();
  const visit = (path: string): void => {
    const page = pages.find((each) => each.path === path);
    if (page === undefined || reached.has(path)) return;
    reached.add(path);
    for (const link of linksOf(page)) visit(normalize(join(dirname(path), link.split("#")[0] ?? "")));
  };
  visit("README.md");
  assert.deepEqual(
    pages.map(({ path }) => path).filter((path) => path.startsWith("docs/") && !reached.has(path)),
    [],
  );
});

test("tsswarm accepts each documented command, unless the page shows its error", async () => {
  const program = await loadProgram();
  let count = 0;
  const refused = pages.flatMap(({ path, blocks }) =>
    blocks.flatMap((block) =>
      commandsOf(block)
        .filter(([name]) => name === "tsswarm")
        .flatMap(withInner)
        .flatMap((words) => {
          count += 1;
          const refusal = usageErrorOf(program, words.slice(1));
          return refusal === undefined || block.includes(refusal) ? [] : [`${path}: ${words.join(" ")}: ${refusal}`];
        }),
    ),
  );
  assert.deepEqual(refused, []);
  assert.ok(count > 100, `only ${count} commands were found`);
});

test("npm has each script that a page names", () => {
  const { scripts } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as {
    readonly scripts: Readonly<Record<string, string>>;
  };
  const missing = pages.flatMap(({ path, text }) =>
    [...text.matchAll(/\bnpm run ([\w:-]+)/g)]
      .map(([, name = ""]) => name)
      .filter((name) => scripts[name] === undefined)
      .map((name) => `${path}: npm run ${name}`),
  );
  assert.deepEqual(missing, []);
});

const SOURCE_FILE = /^[\w*][\w.*-]*(\/[\w.*-]+)*\.(ts|mjs|c|h|proto|sh|service|md)$/;
const SOURCE_TREE = /^(proto|native|manager|agent|deploy|test|docs)\/([\w.*/-]*[*/])?$/;

/** Returns the files, directories and globs among `words` that match nothing. A file can be named by the end of its path. */
function missingPaths(words: readonly string[], files: readonly string[]): readonly string[] {
  return words.filter((word) => {
    const glob = word.replaceAll(".", "\\.").replace(/\*\*\/?|\*/g, (stars) => (stars === "*" ? "[^/]*" : ".*"));
    const source = SOURCE_FILE.test(word) ? `(^|/)${glob}$` : SOURCE_TREE.test(word) ? `^${glob}` : undefined;
    if (source === undefined) return false;
    const pattern = new RegExp(source);
    return !files.some((file) => pattern.test(file));
  });
}

test("the files, directories and globs that a page names exist", () => {
  const files = projectFiles().filter((path) => existsSync(join(ROOT, path)));
  const missing = pages.flatMap((page) => {
    const inCommands = page.blocks.flatMap(commandsOf).flatMap((words) => (words[0] === "node" ? words : []));
    return missingPaths([...codeWordsOf(page), ...inCommands], files).map((word) => `${page.path}: ${word}`);
  });
  assert.deepEqual(missing, []);
});

test("a path or glob that matches no file is reported", () => {
  const files = ["native/tar/tar-reader.ts"];
  const found = ["tar-reader.ts", "native/tar/tar-*.ts", "native/**/*.ts", "native/tar/", "native/*/tar-*", "a/b"];
  const stale = ["reader.ts", "native/tar-*", "native/tar*.ts", "native/zip/", "test/**"];
  assert.deepEqual(missingPaths([...found, ...stale], files), stale);
});

/** Words from the style guide's list of terms to avoid that have no ordinary use in these pages. */
const RETIRED =
  /\b(figures|anew|mend(s|ed)?|folders?|doors?|people's|way out|led to|in force|control groups?|verbs?|nouns?|is no \w+:)(?!\w)/gi;

test("pages use no retired terms", () => {
  const used = pages.flatMap(({ path, prose }) => {
    const text = prose.replace(/^### Preferred terms$.*?^(?=## )/ms, "").replace(/`[^`]*`/g, "");
    return (text.match(RETIRED) ?? []).map((term) => `${path}: ${term}`);
  });
  assert.deepEqual(used, []);
});

test("commands are found in a block as a shell would run them", () => {
  const block = [
    "tsswarm service create --name web \\",
    "    --env 'A=b c' web:1 sh -c \"echo \\$X; sleep 1\"   # three words behind sh",
    "TOKEN=$(tsswarm swarm join-token -q worker) && tsswarm node ls | cat > list",
    "nft -f - <<'END'",
    "tsswarm nothing",
    "END",
    "tsswarm info",
  ].join("\n");
  assert.deepEqual(commandsOf(block), [
    ["tsswarm", "service", "create", "--name", "web", "--env", "A=b c", "web:1", "sh", "-c", "echo $X; sleep 1"],
    ["TOKEN="],
    ["tsswarm", "swarm", "join-token", "-q", "worker"],
    ["tsswarm", "node", "ls"],
    ["cat"],
    ["nft", "-f", "-"],
    ["tsswarm", "info"],
  ]);
  assert.deepEqual(commandsOf("$ tsswarm info\ntsswarm nothing\n$ true; tsswarm why web"), [
    ["tsswarm", "info"],
    ["true"],
    ["tsswarm", "why", "web"],
  ]);
});
