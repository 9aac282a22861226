# Deploys each push to the default branch, and a preview of each merge request until it is closed. Save it as
# .gitlab-ci.yml; docs/guide/ci.md lists the settings that it needs.
.tsswarm: &tsswarm
  stage: deploy
  image: node:26
  timeout: 45m
  before_script:
    - npm install --global "${TSSWARM_CLIENT_URL:?}"

deploy:
  <<: *tsswarm
  rules:
    - if: $CI_PIPELINE_SOURCE == "push" && $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
  resource_group: production
  environment: production
  script:
    - TSSWARM_CONTEXT_DATA="${PRODUCTION_CONTEXT:?}" tsswarm up -p shop --remove-orphans

# Previews are named by number, because a branch's name need not be a valid stack name. Forks get none.
preview:
  <<: *tsswarm
  rules:
    - if: &own-request $CI_MERGE_REQUEST_SOURCE_PROJECT_ID == $CI_PROJECT_ID && $CI_MERGE_REQUEST_PROJECT_ID == $CI_PROJECT_ID
  resource_group: preview-$CI_MERGE_REQUEST_IID
  environment:
    name: preview/$CI_MERGE_REQUEST_IID
    on_stop: remove-preview
  script:
    - TSSWARM_CONTEXT_DATA="${PREVIEW_CONTEXT:?}" tsswarm up -p "pr-$CI_MERGE_REQUEST_IID" --expires 3d --remove-orphans

# GitLab starts this job when the merge request is merged or closed.
remove-preview:
  <<: *tsswarm
  rules:
    - if: *own-request
      when: manual
      allow_failure: true
  resource_group: preview-$CI_MERGE_REQUEST_IID
  environment:
    name: preview/$CI_MERGE_REQUEST_IID
    action: stop
  variables:
    # The branch may be deleted by now.
    GIT_STRATEGY: none
  script:
    - TSSWARM_CONTEXT_DATA="${PREVIEW_CONTEXT:?}" tsswarm stack expire "pr-$CI_MERGE_REQUEST_IID"
