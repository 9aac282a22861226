#!/bin/sh
# Deploys the head of $BRANCH as $STACK, unless it is deployed already or has failed three times.
set -eu

# It holds the last commit, and "deployed" or the number of attempts.
state=$PWD/$STACK
record() {
  echo "$commit $1" >"$state.new"
  mv "$state.new" "$state"
}

heads=$(timeout 60 git ls-remote "$REPOSITORY" "refs/heads/$BRANCH")
# ls-remote also lists branches whose names only end like this.
commit=$(echo "$heads" | awk -v ref="refs/heads/$BRANCH" '$2 == ref { print $1 }')
: "${commit:?the repository has no branch $BRANCH}"

touch "$state"
status=$(sed -n "s/^$commit //p" "$state")
case $status in
deployed)
  echo "$commit is already deployed"
  exit 0
  ;;
3)
  echo "$commit failed three times: push a new commit" >&2
  exit 1
  ;;
esac

# An unreachable repository or cluster does not count as an attempt.
work=$(mktemp -d)
cd "$work"
git init --quiet
timeout 600 git fetch --quiet --depth 1 "$REPOSITORY" "$commit"
git checkout --quiet "$commit"
tsswarm stack ls >/dev/null

# The URL may contain a token, which the Compose file must not read.
unset REPOSITORY
record $((${status:-0} + 1))
timeout 2700 tsswarm up -p "$STACK" --remove-orphans
record deployed
echo "deployed $commit"
