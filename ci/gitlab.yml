# A template for GitLab:
#   include: {project: OWNER/tribunal, file: ci/gitlab.yml}
#   raft: {extends: .tribunal, variables: {COMMAND: "simulate raft --seeds 0..10000"}}
.tribunal:
  image: debian:12-slim
  variables:
    VERSION: v0.1.0
    RELEASES: https://github.com/OWNER/tribunal/releases/download
    COMMAND: doctor
  before_script:
    - apt-get update -qq && apt-get install -qq -y --no-install-recommends ca-certificates curl
    - curl --fail --silent --location --output install.sh "${RELEASES%/releases/download}/raw/$VERSION/ci/action/install.sh"
    - bash install.sh /opt/tribunal
    - export PATH="/opt/tribunal:$PATH"
  script:
    - eval "tribunal $COMMAND"
  artifacts:
    when: always
    paths: [target/tribunal]
    reports: {junit: target/tribunal/*/junit.xml}
