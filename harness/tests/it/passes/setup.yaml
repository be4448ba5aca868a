# The image is an empty folder, so the shell comes from this machine.
services:
  app:
    image: ./root
    command: /bin/sh -c 'sleep ${delay}; touch /ready; echo "$$DONE" >> $$ANTITHESIS_SDK_LOCAL_OUTPUT; sleep 1000'
    environment:
      DONE: '{"antithesis_setup": {"status": "complete"}}'
    volumes: [/bin:/bin:ro, /lib:/lib:ro, /lib64:/lib64:ro, ./template:/opt/antithesis/test/v1/main:ro]
