// The locations of buf and of the recorded protobuf definitions of each release.

import { join } from "node:path";
import type { EarlierRelease } from "./releases.ts";

export const BUF: string = join(import.meta.dirname, "../../node_modules/.bin/buf");

export function protoImageOf({ version }: EarlierRelease): string {
  return join(import.meta.dirname, `proto-${version}.binpb.gz`);
}
