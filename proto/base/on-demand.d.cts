// The types of on-demand.cjs.

import type * as Encoding from "@exodus/bytes/encoding-lite.js";
import type * as Croner from "croner";
import type * as Csv from "csv-parse/sync";
import type * as Re2 from "re2js" with { "resolution-mode": "import" };
import type { coerce } from "semver";
import type * as StringWidth from "string-width";

export function loadCroner(): typeof Croner;
export function loadCsv(): typeof Csv;
export function loadEncoding(): typeof Encoding;
export function loadRe2(): typeof Re2;
export function loadSemverCoerce(): typeof coerce;
export function loadStringWidth(): typeof StringWidth;
