// Lists and inspects secrets and configs. The content of a secret is never returned.

import type { ListFilesRequest } from "../../../proto/gen/control.ts";
import { FileDetails, type FileRequest, type ListFilesResponse } from "../../../proto/gen/files.ts";
import { type FilterTable, byLabels, compileFilters } from "../../../proto/model/filters.ts";
import type { NormalizedFile } from "../../../proto/model/objects.ts";
import { paginate } from "../../../proto/rpc/pages.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { compareText } from "../../../proto/base/text.ts";
import { currentVersion, findFile } from "../../mechanisms/secret-store/stored.ts";
import { servicesReferencing, versionsIn } from "../../mechanisms/secret-store/usage.ts";
import { fileKindName } from "../../mechanisms/validation/secrets.ts";

const NOTHING = new Uint8Array(0);

export function* listFiles(view: ReadTx, { kind, filters, withData }: ListFilesRequest): Generator<ListFilesResponse> {
  const files = view[`${fileKindName(kind)}s`]
    .all()
    .filter(compileFilters(filters, FILTERS))
    .sort((a, b) => compareText(a.spec.name, b.spec.name))
    .map((file) => detailsOf(view, file, withData));
  for (const page of paginate(files, FileDetails)) yield { files: page };
}

export function getFile(view: ReadTx, { kind, ref }: FileRequest): FileDetails {
  const file = findFile(view, fileKindName(kind), ref);
  const users = servicesReferencing(view, file.id);
  const versions = view.fileVersions.byFile(file.id).map(({ number, meta }) => ({
    number,
    createdAtMs: meta.createdAtMs,
    services: users.filter(({ spec }) => versionsIn(spec.task, file.id).includes(number)).map(({ spec }) => spec.name),
  }));
  return { ...detailsOf(view, file, true), versions: versions.sort((a, b) => a.number - b.number) };
}

function detailsOf(view: ReadTx, file: NormalizedFile, withData: boolean): FileDetails {
  const data = currentVersion(view, file)?.data ?? NOTHING;
  const isShown = withData && view.configs.get(file.id) !== undefined;
  return { file, data: isShown ? data : NOTHING, isEmpty: data.length === 0, versions: [] };
}

const FILTERS: FilterTable<NormalizedFile> = {
  id: (value) => (file) => file.id.startsWith(value),
  label: byLabels(({ spec }) => spec.labels),
  name: (value) => (file) => file.spec.name.toLowerCase().startsWith(value.toLowerCase()),
  names: (value) => (file) => file.spec.name.toLowerCase() === value.toLowerCase(),
};
