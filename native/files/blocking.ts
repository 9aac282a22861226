// Layer and tar functions for other modules' Workers. Names are byte strings. Many of these block, so do not use them
// on the main thread.

export { isWhiteoutStat } from "../archive/held-entry.ts";
export { LayerApplier, cleanPath } from "../archive/layer-applier.ts";
export { xattrsAt } from "../archive/layer-files.ts";
export { HOLES_BYTES_MIN, sparseMap, sparseMapOf } from "../archive/sparse-map.ts";
export { padded, quoteName } from "../archive/tar-entry.ts";
export { decodeHeader } from "../archive/tar-header.ts";
export { coalesceChunks } from "./file-jobs.ts";
export { lookUpInLayers } from "./layer-changes.ts";
export { toBytes, toText } from "./root-paths.ts";
