// The buttons that deploy, cancel and remove a stack.

import type { ComponentChildren, VNode } from "preact";
import type { Stack } from "../../../api/stacks.ts";
import { ActionButton } from "../../actions/button.tsx";
import { useDenial } from "../../permissions.ts";
import { Link } from "../../router.tsx";
import { DeniedButton } from "../../ui/denied-button.tsx";
import { editorPath } from "./drafts.ts";

export function DeployLink({
  children,
  stack,
}: {
  readonly stack?: string;
  readonly children: ComponentChildren;
}): VNode {
  const denial = useDenial("deploy", stack);
  if (denial !== undefined) return <DeniedButton reason={denial}>{children}</DeniedButton>;
  return (
    <Link class="button primary" to={stack === undefined ? "/deploy" : editorPath(stack)}>
      {children}
    </Link>
  );
}

export function CancelDeployButton({ stack }: { readonly stack: string }): VNode {
  const action = { kind: "cancel-deploy", stack } as const;
  return (
    <ActionButton
      title={`Cancel the deploy of ${stack}`}
      label="Cancel deploy"
      confirm="Roll back"
      stack={stack}
      action={action}
    />
  );
}

export function StackButtons({ configs, deployment, name: stack, networks, secrets, services }: Stack): VNode {
  return (
    <>
      {deployment?.canCancel === true && <CancelDeployButton stack={stack} />}
      {[services, networks, secrets, configs].some(({ length }) => length > 0) && (
        <ActionButton
          title={`Remove stack ${stack}`}
          confirm="Remove"
          stack={stack}
          action={{ kind: "remove-stack", stack }}
        />
      )}
      <DeployLink stack={stack}>Edit and deploy</DeployLink>
    </>
  );
}
