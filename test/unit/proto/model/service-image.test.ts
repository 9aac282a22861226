// Tests that a service's image is displayed with its digest exactly where docker displays it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { imageDigestOf, imageWithDigest, shortImageName } from "../../../../proto/model/image/service-image.ts";

const DIGEST = `sha256:${"ab".repeat(32)}`;

test("an image is shown with its name and digest, and tables show only the tag", () => {
  const cases: readonly (readonly [string, string | undefined, string | undefined, string, string])[] = [
    ["web:1", undefined, undefined, "web:1", "web:1"],
    ["web:1", DIGEST, DIGEST, `web:1@${DIGEST}`, "web:1"],
    ["localhost:5000/web", DIGEST, DIGEST, `localhost:5000/web:latest@${DIGEST}`, "localhost:5000/web:latest"],
    ["0123abcd", undefined, undefined, "0123abcd", "0123abcd"],
    [`web:1@${DIGEST}`, undefined, DIGEST, `web:1@${DIGEST}`, "web:1"],
    [`localhost:5000/web@${DIGEST}`, "", DIGEST, `localhost:5000/web@${DIGEST}`, `localhost:5000/web@${DIGEST}`],
    ["web:1", "", undefined, "web:1", "web:1"],
  ];
  for (const [image, imageDigest, digest, text, title] of cases) {
    const spec = { image, imageDigest };
    assert.deepEqual([imageDigestOf(spec), imageWithDigest(spec), shortImageName(spec)], [digest, text, title]);
  }
});
