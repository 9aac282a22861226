// Secrets and configs with their users.

import { notFound } from "../../../../../proto/base/errors.ts";
import { type NormalizedService, normalizeFile } from "../../../../../proto/model/objects.ts";
import { filesOfRoute, routeName, routesOf } from "../../../../../proto/model/routes/routes.ts";
import { FILE_KINDS, FILE_KIND_NAMES, targetPath } from "../../../../../proto/model/secrets/files.ts";
import { STACK_LABEL } from "../../../../../proto/model/service/stack.ts";
import { specStillNeeded } from "../../../../../proto/model/service/working-spec.ts";
import { wantsToRun } from "../../../../../proto/model/task/state.ts";
import { labelTexts } from "../../../../client/describe/labels.ts";
import type { ConfigContent } from "../../../api/files.ts";
import type { FileRow, FileUse, FileVersionRow } from "../../../api/resources.ts";
import { textOf } from "../../actions/file/content.ts";
import type { Snapshot } from "../../../../client/queries/snapshot.ts";
import type { ViewContext } from "../../handlers.ts";
import { byName } from "../../../api/order.ts";
import { activeServices } from "../find.ts";

export function fileRows(snapshot: Snapshot): readonly FileRow[] {
  const services = activeServices(snapshot);
  const all = services.sort((a, b) => byName(a.spec, b.spec)).flatMap((service) => usesBy(snapshot, service));
  const uses = Map.groupBy(all, ({ fileId }) => fileId);
  return FILE_KIND_NAMES.flatMap((kind) => {
    const routed = Map.groupBy(
      services.flatMap((service) => routeUses(service, kind)),
      ({ name }) => name,
    );
    return [...snapshot[`${kind}s`].values()].map(({ current, id, meta, spec }) => ({
      id,
      kind,
      stack: spec.labels[STACK_LABEL] ?? "",
      name: spec.name,
      version: current,
      updatedAtMs: meta.updatedAtMs,
      labels: labelTexts(spec.labels).toSorted(),
      uses: [...(uses.get(id) ?? []), ...(routed.get(spec.name.toLowerCase()) ?? [])].map(({ use }) => ({
        version: current,
        ...use,
      })),
    }));
  }).sort(byName);
}

/** Routers always use the current version. */
function routeUses(
  { spec }: NormalizedService,
  kind: FileRow["kind"],
): readonly { readonly name: string; readonly use: Omit<FileUse, "version"> }[] {
  return routesOf(spec).flatMap((route) => {
    const use = { service: spec.name, target: routeName(route), isOutdated: false };
    return [...new Set(filesOfRoute(route, kind))].map((name) => ({ name: name.toLowerCase(), use }));
  });
}

/** Includes what an unfinished update still needs, because such a file is not unused. */
function usesBy(
  snapshot: Snapshot,
  service: NormalizedService,
): readonly { readonly fileId: string; readonly use: FileUse }[] {
  const tasks = snapshot.tasksOf(service.id).filter(({ desiredState }) => wantsToRun(desiredState));
  const specs = [service.spec.task, specStillNeeded(service)?.task, ...tasks.map(({ spec }) => spec)];
  const found = new Map<string, { readonly fileId: string; readonly use: FileUse }>();
  for (const [index, spec] of specs.entries())
    for (const kind of FILE_KIND_NAMES)
      for (const reference of spec?.container[`${kind}s`] ?? []) {
        const { id, target, version } = reference;
        const key = `${id} ${version} ${target}`;
        if (found.has(key)) continue;
        const use = { service: service.spec.name, target: targetPath(kind, reference), version, isOutdated: index > 0 };
        found.set(key, { fileId: id, use });
      }
  return [...found.values()];
}

/** Returns the retained versions, newest first. */
export async function fileVersions(
  { control, signal, snapshot }: ViewContext,
  id: string,
): Promise<readonly FileVersionRow[]> {
  const kind = FILE_KIND_NAMES.find((each) => snapshot[`${each}s`].has(id));
  if (kind === undefined) throw notFound(`secret or config ${id} not found`);
  const { versions } = await control.getFile({ kind: FILE_KINDS[kind], ref: id }, { signal });
  return versions.map(({ createdAtMs, number }) => ({ number, createdAtMs })).reverse();
}

export async function configContent({ control, signal }: ViewContext, id: string): Promise<ConfigContent> {
  const { data, file } = await control.getFile({ kind: FILE_KINDS.config, ref: id }, { signal });
  const { current: version, spec } = normalizeFile(file);
  const text = textOf(data);
  const endings = new Set(text?.match(/\r\n?|\n/g));
  const mixed = endings.size > 1 || endings.has("\r") ? "The editor would change its line endings." : "";
  const obstacle = text === undefined ? `Its ${data.length} bytes are not UTF-8 text.` : mixed;
  return { version, isTemplate: spec.templateDriver !== "", text, obstacle };
}
