// Loads libraries on first use, so that an idle worker and most commands never pay for them. This file is
// CommonJS because their callers are synchronous, and only require() is both synchronous and followed by the bundler.

"use strict";

exports.loadCroner = () => require("croner");
exports.loadCsv = () => require("csv-parse/sync");
exports.loadEncoding = () => require("@exodus/bytes/encoding-lite.js");
exports.loadRe2 = () => require("re2js");
exports.loadSemverCoerce = () => require("semver/functions/coerce.js");
exports.loadStringWidth = () => require("string-width");
