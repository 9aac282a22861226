// Layer and tar functions for other modules' Workers. Names are byte strings. Many of these block, so do not use them
// on the main thread.

export { hidesLower } from "../archive/held-entry.ts";
export { LayerApplier, cleanPath } from "../archive/layer-applier.ts";
export { xattrsAt } from "../archive/layer-files.ts";
export { HOLES_BYTES_MIN, sparseMap, sparseMapOf } from "../archive/sparse-map.ts";
export { padded, shownName } from "../archive/tar-entry.ts";
export { decodeHeader } from "../archive/tar-header.ts";
export { gathered } from "./file-jobs.ts";
export { lookUp } from "./layer-changes.ts";
export { toBytes, toText } from "./root-paths.ts";
