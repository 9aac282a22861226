// Layer and tar functions for other modules' Workers. Names are byte strings. Many of these block, so do not use them
// on the main thread.

export { isWhiteoutStat } from "../tar/entry-handle.ts";
export { LayerApplier, cleanPath } from "../tar/layer-applier.ts";
export { xattrsAt } from "../tar/layer-syscalls.ts";
export { HOLES_BYTES_MIN, sparseMap, sparseMapOf } from "../tar/sparse-map.ts";
export { padded, quoteName } from "../tar/tar-entry.ts";
export { decodeHeader } from "../tar/tar-header.ts";
export { coalesceChunks } from "./file-jobs.ts";
export { lookUpInLayers } from "./layer-changes.ts";
export { toBytes, toText } from "./root-paths.ts";
