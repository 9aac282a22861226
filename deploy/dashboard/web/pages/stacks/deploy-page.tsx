// The page that deploys a new stack, or edits the stored files of an existing one.

import "../../actions/actions.css";
import type { VNode } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { type StackFiles, UNNAMED } from "../../../api/stack-files.ts";
import { Review } from "../../actions/review.tsx";
import { isSpent, useAction } from "../../actions/use-action.ts";
import { useView } from "../../connection/calls.ts";
import { useDenial } from "../../permissions.ts";
import { Link, pathOf, usePastTime, useQuery } from "../../router.tsx";
import { Card, Page } from "../../ui/layout.tsx";
import { Loaded } from "../../ui/states.tsx";
import { Notice } from "../../ui/status.tsx";
import { CancelDeployButton } from "./buttons.tsx";
import { DeployForm } from "./deploy-form.tsx";
import { type Draft, editorPath, handOver, setDraft, useDrafts } from "./drafts.ts";

const EXAMPLE = `# A web server. Once it is deployed, open port 8080 of any node.
services:
  web:
    image: nginx:alpine
    ports: ["8080:80"]
    deploy:
      replicas: 2
    # To also serve it under your own host name:
    # x-tsswarm:
    #   routes: ["www.example.com:80"]
`;

function newDraft(stack: string, { text = "" }: { readonly text?: string } = {}): Draft {
  return { stack, files: [{ name: UNNAMED, text }], prune: false };
}

export function DeployPage(): VNode {
  const [[stack], [version], [example]] = [useQuery("stack"), useQuery("version"), useQuery("example")];
  const denial = useDenial("deploy", stack || undefined);
  const obstacle = usePastTime() === undefined ? denial : "Return to the present to deploy a stack.";
  const parents = stack === "" ? [] : [{ label: stack, to: pathOf("stacks", stack) }];
  const content = (): VNode => {
    if (obstacle !== undefined) return <Notice tone="neutral">{obstacle}</Notice>;
    if (stack !== "") return <Stored stack={stack} version={version} />;
    if (example === "") return <Deploy path="/deploy" initial={newDraft("")} />;
    return <Deploy path="/deploy?example=1" initial={newDraft("example", { text: EXAMPLE })} />;
  };
  return (
    <Page title={`Deploy ${stack || "a stack"}`} parents={[{ label: "Stacks", to: "/stacks" }, ...parents]}>
      <div class="action-deploy rows" key={`${stack} ${version} ${example}`}>
        {content()}
      </div>
    </Page>
  );
}

function Stored({ stack, version }: { readonly stack: string; readonly version: string }): VNode {
  const [openedMs, setOpenedMs] = useState(Date.now);
  const view = useView("stackFiles", { stack, version }, { openedMs });
  const initialOf = ({ current, source }: StackFiles): Draft => ({
    ...newDraft(stack),
    ...(source && { files: source.files, version: source.number }),
    replaces: current,
  });
  return (
    <Loaded view={view}>
      {(stored) => (
        <Deploy
          path={editorPath(stack, Number(version))}
          initial={initialOf(stored)}
          stored={stored}
          onReopen={() => setOpenedMs(Date.now())}
        />
      )}
    </Loaded>
  );
}

interface DeployProps {
  readonly path: string;
  /** Shown, and kept up to date, until the user changes something. */
  readonly initial: Draft;
  readonly stored?: StackFiles;
  /** Starts again with the files that are stored now. */
  readonly onReopen?: () => void;
}

function Deploy({ initial, onReopen, path, stored }: DeployProps): VNode {
  const edited = useDrafts().get(path);
  const draft = edited ?? initial;
  const [variables, setVariables] = useState("");
  const [name, setName] = useState("");
  const control = useAction();
  const { result, stage } = control.state;
  const isSent = isSpent(control.state);
  const isDone = result?.kind === "done";
  useLayoutEffect(() => {
    if (!isSent) return;
    setVariables("");
    setDraft(path, edited && { ...edited, isSent: stage === "accepted" });
  }, [stage]);
  useLayoutEffect(() => (stored === undefined ? () => handOver(path) : undefined), []);
  // The deploy may also finish while another page is shown.
  const isCurrent = stored !== undefined && initial.version === stored.current;
  const isStored =
    isCurrent && edited?.isSent === true && JSON.stringify(edited.files) === JSON.stringify(initial.files);
  useLayoutEffect(() => {
    if (isDone || isStored) setDraft(path, undefined);
  }, [isDone, isStored]);
  const action = { ...draft, kind: "deploy", stack: draft.stack.trim(), variables } as const;
  return (
    <Card isFlush>
      {stage === "editing" ? (
        <DeployForm
          action={action}
          stored={stored}
          onEdit={(change) => setDraft(path, { ...draft, ...change, isSent: false })}
          onDiscard={edited && (() => setDraft(path, undefined))}
          onVariables={setVariables}
          onSubmit={() => {
            setName(action.stack);
            control.plan(action);
          }}
        />
      ) : (
        <Review control={control} confirm="Deploy" hasForm>
          {isSent && stage === "ended" && (!isDone || stored !== undefined) && (
            <button type="button" onClick={isDone ? onReopen : control.edit}>
              Edit the file
            </button>
          )}
          {stage === "accepted" && <CancelDeployButton stack={name} />}
          {isSent && (
            <Link class="button primary" to={pathOf("stacks", name)}>
              Open the stack
            </Link>
          )}
        </Review>
      )}
    </Card>
  );
}
