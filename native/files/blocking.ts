// What the Workers of other modules may use of layers and archives. Names are byte strings. Much of it blocks: not for the main thread.

export { hidesLower } from "../archive/held-entry.ts";
export { LayerApplier, cleanPath } from "../archive/layer-applier.ts";
export { xattrsAt } from "../archive/layer-files.ts";
export { HOLES_BYTES_MIN, sparseMap, sparseMapOf } from "../archive/sparse-map.ts";
export { padded, shownName } from "../archive/tar-entry.ts";
export { decodeHeader } from "../archive/tar-header.ts";
export { gathered } from "./file-jobs.ts";
export { lookUp } from "./layer-changes.ts";
export { toBytes, toText } from "./root-paths.ts";
