// The manual describes the current release. What differs in other releases belongs in the upgrade guide.

import assert from "node:assert/strict";
import { test } from "node:test";
import { LEVEL, firstReleaseOfLevel } from "../../../proto/model/levels.ts";
import { readPages } from "../../support/docs/documents.ts";

const UPGRADE_GUIDE = "docs/guide/upgrade.md";
/** The generated CLI reference repeats the help, and the benchmarks name the releases that they measure. */
const MANUAL = /^(SECURITY\.md|docs\/(guide|reference)\/(?!benchmarks\.md)[^/]+)$/;
const RELEASES = Array.from({ length: LEVEL }, (_, index) => firstReleaseOfLevel(index + 1));
const OTHER_RELEASE =
  /\b(?:(?:older|upgraded)\s+(?:CLI|client|cluster|daemon|leader|manager|node|router|worker)|(?:older|earlier)\s+release)s?\b/gi;

const pages = readPages();

function versionNotes(prose: string): readonly string[] {
  const numbers = prose.match(/\d+(\.\d+)+/g) ?? [];
  return [...numbers.filter((number) => RELEASES.includes(number)), ...(prose.match(OTHER_RELEASE) ?? [])];
}

test("only the upgrade guide names releases and older nodes", () => {
  const named = pages.filter(({ path, prose }) => MANUAL.test(path) && versionNotes(prose).length > 0);
  assert.deepEqual(
    named.map(({ path, prose }) => (path === UPGRADE_GUIDE ? path : `${path}: ${versionNotes(prose).join(", ")}`)),
    [UPGRADE_GUIDE],
  );
});

test("the upgrade guide has a section for the preceding release, and one for all before it", () => {
  const guide = pages.find(({ path }) => path === UPGRADE_GUIDE);
  assert.deepEqual(guide?.prose.match(/(?<=^## From ).*/gm), [RELEASES.at(-2), `${RELEASES.at(-3)} or earlier`]);
});

test("addresses and other programs' versions are not version notes", () => {
  assert.deepEqual(versionNotes("It needs 0.3.0. Older\nnodes ignore it."), ["0.3.0", "Older\nnodes"]);
  assert.deepEqual(versionNotes("192.0.2.0/24, restic 0.14.0 and older backups"), []);
});
