// Request parsing shared by the classic and BuildKit build endpoints.

import { isIP } from "node:net";
import type { BuildOutput, BuildRequest, RunOptions } from "../../../../agent/index.ts";
import { invalid } from "../../../../proto/base/errors.ts";
import { parseImageReference } from "../../../../proto/model/image/reference.ts";
import { HOST_GATEWAY } from "../../../docker/json/container/read-network.ts";

export type ParsedBuildRequest = Omit<BuildRequest, "progress">;

export function splitCommaList(text = ""): string[] {
  return text.split(",").filter((item) => item !== "");
}

export function imageOutput(tags: readonly string[]): BuildOutput {
  for (const tag of tags) parseImageReference(tag);
  return { kind: "image", tags };
}

/** Parses "name:address" or "name=address" entries. */
export function readHosts(entries: readonly string[]): NonNullable<RunOptions["hosts"]> {
  return entries.map((entry) => {
    const [, name = "", address = ""] = /^([^\s:=]+)[:=]\[?([^\]]+)\]?$/.exec(entry) ?? [];
    if (address === HOST_GATEWAY || isIP(address) !== 0) return { name, address };
    throw invalid(`invalid extra host "${entry}": it must be NAME:ADDRESS`);
  });
}

/** An empty string is 0. */
export function readBytes(given: { readonly name: string; readonly text: string }): number {
  if (/^\d{0,15}$/.test(given.text)) return Number(given.text);
  throw invalid(`invalid ${given.name} "${given.text}": it must be a number of bytes`);
}
