// The page of one config: its users and its content.

import type { VNode } from "preact";
import { SetFileButton } from "../../actions/files.tsx";
import { useView } from "../../connection/calls.ts";
import { Editor } from "../../editor/editor.tsx";
import { useDenial } from "../../permissions.ts";
import { usePastTime } from "../../router.tsx";
import { Card, Page } from "../../ui/layout.tsx";
import { Empty, Loaded } from "../../ui/states.tsx";
import { Uses } from "./secrets.tsx";

const PARENTS = [{ label: "Secrets and configs", to: "/secrets" }];

export function ConfigPage({ name }: { readonly name: string }): VNode {
  const view = useView("files", {});
  const file = view.value?.find((each) => each.kind === "config" && each.name === name);
  // Those who may change a config may also read it.
  const denial = useDenial("set-file", file?.stack);
  const reason = usePastTime() === undefined ? denial : "History does not include it.";
  return (
    <Page title={name} parents={PARENTS} actions={file && <SetFileButton file={file} />}>
      <Loaded view={view}>
        {() =>
          file === undefined ? (
            <Empty icon="secret" title="There is no such config" />
          ) : (
            <>
              <Card title="Used by">
                <Uses uses={file.uses} />
              </Card>
              <Card title={`Version ${file.version}`}>
                {reason === undefined ? (
                  <Content id={file.id} />
                ) : (
                  <Empty icon="secret" title="The content is hidden">
                    {reason}
                  </Empty>
                )}
              </Card>
            </>
          )
        }
      </Loaded>
    </Page>
  );
}

function Content({ id }: { readonly id: string }): VNode {
  return (
    <Loaded view={useView("configContent", { id })}>
      {({ isTemplate, obstacle, text }) =>
        text === undefined ? (
          <p class="muted">{obstacle}</p>
        ) : (
          <Editor
            label="Current content"
            value={text}
            {...(isTemplate && { hint: "A template, rendered for each task." })}
          />
        )
      }
    </Loaded>
  );
}
