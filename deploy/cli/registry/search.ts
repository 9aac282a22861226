// `tsswarm search`.

import type { Command } from "commander";
import type { FoundRepository } from "../../../proto/gen/local.ts";
import { compileFilters } from "../../../proto/model/filters.ts";
import { registryOf } from "../../docker/credentials/registry-name.ts";
import { SEARCH_FILTERS, searchedHost } from "../../docker/json/image-requests.ts";
import type { Context } from "../context.ts";
import { ellipsis } from "../format/ellipsis.ts";
import { type Columns, type Row, printList } from "../format/list.ts";
import { FORMAT_HELP, filterOption, filtersOf, parseIntegerFlag, validatedBy } from "../options.ts";
import { storedCredentials } from "./stored-credentials.ts";

interface SearchOptions {
  readonly filter?: readonly string[];
  readonly format?: string;
  readonly limit?: string;
  readonly trunc: boolean;
}

const COLUMNS: Columns = [
  ["NAME", "Name"],
  ["DESCRIPTION", "Description"],
  ["STARS", "StarCount"],
  ["OFFICIAL", "IsOfficial"],
];
const DESCRIPTION_MAX = 45;
const LIMIT_MAX = 100;

const limit = (text: string): number => parseIntegerFlag(text, { flag: "--limit", min: 0, max: LIMIT_MAX });

export function addSearch(command: Command, context: Context): void {
  command
    .description("Search Docker Hub for images")
    .argument("<TERM>", "Part of an image name. Prefix it with REGISTRY/ to search that registry")
    .addOption(filterOption("is-official, stars"))
    .option("--format <string>", FORMAT_HELP)
    .option("--limit <int>", "Max number of search results", validatedBy(limit))
    .option("--no-trunc", "Don't truncate output")
    .action((term: string, options: SearchOptions) => search(context, term, options));
}

async function search(context: Context, term: string, options: SearchOptions): Promise<void> {
  const fits = compileFilters(filtersOf(options.filter), SEARCH_FILTERS);
  const login = await storedCredentials(context, registryOf(searchedHost(term)));
  const request = { term, limit: options.limit === undefined ? 0 : limit(options.limit), login };
  const { repositories } = await (await context.local()).searchImages(request, { signal: context.signal });
  const found = [...repositories].filter(fits).sort((a, b) => b.stars - a.stars);
  const rows = found.map((each) => rowOf(each, options));
  printList(context, { rows, columns: COLUMNS, id: "Name" }, options);
}

function rowOf({ description, isOfficial, name, stars: count }: FoundRepository, options: SearchOptions): Row {
  const line = description.replace(/[\r\n]/g, " ");
  const official = isOfficial ? "[OK]" : "";
  return {
    Name: name,
    Description: options.trunc ? ellipsis(line, DESCRIPTION_MAX) : line,
    StarCount: String(count),
    IsOfficial: options.format === "json" ? String(isOfficial) : official,
  };
}
