// A stack's stored file, of the current release or an earlier one.

import type { VNode } from "preact";
import { useView } from "../../connection/calls.ts";
import { Editor } from "../../editor/editor.tsx";
import { useDenial } from "../../permissions.ts";
import { Link, useQuery } from "../../router.tsx";
import { Card } from "../../ui/layout.tsx";
import { Loaded } from "../../ui/states.tsx";
import { Notice } from "../../ui/status.tsx";
import { editorPath } from "./drafts.ts";
import { FileNotices, fileLabel } from "./file-notices.tsx";

export function FileTab({ stack }: { readonly stack: string }): VNode {
  if (useDenial("deploy", stack) === undefined) return <Files stack={stack} />;
  return <Notice tone="neutral">Only admins and the stack's deployers can read its file.</Notice>;
}

function Files({ stack }: { readonly stack: string }): VNode {
  const view = useView("stackFiles", { stack, version: useQuery("version")[0] }, { keepsValue: true });
  return (
    <Loaded view={view}>
      {(stored) => {
        const { current, source } = stored;
        const deploy = source?.number !== current && (
          <Link class="button" to={editorPath(stack, source?.number)}>
            Deploy this file
          </Link>
        );
        return (
          <>
            <FileNotices {...stored} hasServices />
            {source?.files.map((file, index, all) => (
              <Card
                key={index}
                title={`${fileLabel(file, all)}, release ${source.number}`}
                actions={index === 0 && deploy}
              >
                <Editor label={fileLabel(file, all)} isYaml value={file.text} />
              </Card>
            ))}
          </>
        );
      }}
    </Loaded>
  );
}
