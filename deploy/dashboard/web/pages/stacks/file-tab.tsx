// A stack's stored file and its versions.

import type { VNode } from "preact";
import type { VersionRow } from "../../../api/stack-files.ts";
import { useView } from "../../connection/calls.ts";
import { Editor } from "../../editor/editor.tsx";
import { useDenial } from "../../permissions.ts";
import { Link, pathOf, useQuery } from "../../router.tsx";
import { Card } from "../../ui/layout.tsx";
import { Loaded } from "../../ui/states.tsx";
import { Badge, Notice } from "../../ui/status.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { Time } from "../../ui/time.tsx";
import { editorPath } from "./drafts.ts";
import { FileNotices, fileLabel } from "./file-notices.tsx";

export function FileTab({ stack }: { readonly stack: string }): VNode {
  if (useDenial("deploy", stack) === undefined) return <Versions stack={stack} />;
  return <Notice tone="neutral">Only admins and the stack's deployers can read its file.</Notice>;
}

function Versions({ stack }: { readonly stack: string }): VNode {
  const view = useView("stackFiles", { stack, version: useQuery("version")[0] }, { keepsValue: true });
  const columns: readonly Column<VersionRow>[] = [
    {
      title: "Version",
      cell: ({ missing, number }) =>
        missing === undefined ? (
          <Link class="nowrap" to={`${pathOf("stacks", stack, "file")}?version=${number}`}>
            Version {number}
          </Link>
        ) : (
          `Version ${number} (${missing})`
        ),
    },
    { title: "State", cell: ({ status }) => <Badge {...status} /> },
    { title: "Deployed", class: "nowrap", cell: ({ atMs }) => <Time atMs={atMs} /> },
    { title: "By", cell: ({ author }) => author },
  ];
  return (
    <Loaded view={view}>
      {(stored) => {
        const { current, source, versions } = stored;
        const deploy = source?.number !== current && (
          <Link class="button" to={editorPath(stack, source?.number)}>
            Deploy this version
          </Link>
        );
        return (
          <>
            <FileNotices {...stored} hasServices />
            {source?.files.map((file, index, all) => (
              <Card
                key={index}
                title={`${fileLabel(file, all)}, version ${source.number}`}
                actions={index === 0 && deploy}
              >
                <Editor label={fileLabel(file, all)} isYaml value={file.text} />
              </Card>
            ))}
            {versions.length > 0 && (
              <Card title="Versions" isFlush>
                <Table
                  label="Stored versions"
                  columns={columns}
                  rows={versions}
                  keyOf={({ number }) => `${number}`}
                  empty={null}
                />
              </Card>
            )}
          </>
        );
      }}
    </Loaded>
  );
}
