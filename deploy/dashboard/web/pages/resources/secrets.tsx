// Secrets and configs with their versions and users.

import type { VNode } from "preact";
import type { FileRow, FileUse } from "../../../api/resources.ts";
import { CreateFileButton, SetFileButton } from "../../actions/files.tsx";
import { useView } from "../../connection/calls.ts";
import { Link, pathOf, usePastTime, useQuery } from "../../router.tsx";
import { Filter, Search, matches } from "../../ui/filters.tsx";
import { Icon } from "../../ui/icon.tsx";
import { Card, Page } from "../../ui/layout.tsx";
import { Empty, Loaded, NoMatch } from "../../ui/states.tsx";
import { Badge } from "../../ui/status.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { Time } from "../../ui/time.tsx";
import { Tags } from "./lists.tsx";

const COLUMNS: readonly Column<FileRow>[] = [
  {
    title: "Name",
    cell: ({ kind, name }) => (kind === "config" ? <Link to={pathOf("secrets", "configs", name)}>{name}</Link> : name),
  },
  { title: "Version", class: "nowrap", cell: (file) => <Version {...file} /> },
  { title: "Used by", class: "wide", cell: ({ uses }) => <Uses uses={uses} /> },
  { title: "Updated", class: "nowrap", cell: ({ updatedAtMs }) => <Time atMs={updatedAtMs} /> },
  { title: "Labels", cell: ({ labels }) => <Tags texts={labels} /> },
  { title: "Actions", cell: (file) => <SetFileButton class="small" file={file} /> },
];

export function SecretsPage(): VNode {
  const view = useView("files", {});
  const [[query], [use]] = [useQuery("q"), useQuery("use")];
  const isShown = ({ labels, name, uses }: FileRow): boolean =>
    ["", uses.length > 0 ? "used" : "unused"].includes(use) &&
    matches(query, [name, ...labels, ...uses.map(({ service }) => service)]);
  return (
    <Page title="Secrets and configs">
      <div class="toolbar">
        <Search label="Search secrets and configs" />
        <Filter
          name="use"
          label="Use"
          options={[
            ["", "Used or not"],
            ["used", "Used"],
            ["unused", "Unused"],
          ]}
        />
        <span class="muted">A secret's value can be replaced, but never read.</span>
      </div>
      <Loaded view={view}>
        {(files) =>
          (
            [
              ["secret", "Secrets"],
              ["config", "Configs"],
            ] as const
          ).map(([kind, title]) => {
            const all = files.filter((file) => file.kind === kind);
            const none = <Empty icon="secret" title={`No ${kind}s`} command={`tsswarm ${kind} create NAME FILE`} />;
            return (
              <Card key={kind} title={title} actions={<CreateFileButton noun={kind} />} isFlush>
                <Table
                  label={title}
                  columns={COLUMNS}
                  rows={all.filter(isShown)}
                  keyOf={({ id }) => id}
                  empty={all.length > 0 ? <NoMatch /> : none}
                />
              </Card>
            );
          })
        }
      </Loaded>
    </Page>
  );
}

export function Uses({ uses }: { readonly uses: readonly FileUse[] }): VNode {
  if (uses.length === 0) return <Badge tone="neutral" label="Unused" />;
  return (
    <ul class="resource-lines">
      {uses.map(({ isOutdated, service, target, version }) => (
        <li key={`${service} ${target} ${version}`}>
          <Link to={pathOf("services", service)}>{service}</Link> <code>{target}</code>{" "}
          <span class="tag">version {version}</span>{" "}
          {isOutdated && <span class="muted">until its update finishes</span>}
        </li>
      ))}
    </ul>
  );
}

/** History has no list of retained versions. */
function Version({ id, name, version }: FileRow): VNode {
  const [open, setOpen] = useQuery("versions");
  if (usePastTime() !== undefined) return <>{version}</>;
  return (
    <>
      <button
        type="button"
        class="small"
        aria-label={`Version ${version} of ${name}`}
        aria-expanded={open === id}
        onClick={() => setOpen(open === id ? "" : id)}
      >
        {version} <Icon name="down" />
      </button>
      {open === id && <Versions id={id} />}
    </>
  );
}

function Versions({ id }: { readonly id: string }): VNode {
  return (
    <Loaded view={useView("fileVersions", { id })}>
      {(versions) => (
        <ul class="resource-lines muted" aria-label="Retained versions">
          {versions.map(({ createdAtMs, number }) => (
            <li key={number}>
              Version {number}, <Time atMs={createdAtMs} />
            </li>
          ))}
        </ul>
      )}
    </Loaded>
  );
}
