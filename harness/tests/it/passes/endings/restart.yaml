# The image is an empty folder, so the shell comes from this machine.
services:
  app:
    image: ./root
    command: /bin/sh -c '/bin/sh /node.sh "${running}"; exit'
    working_dir: /data
    restart: always
    volumes: [/bin:/bin:ro, /lib:/lib:ro, /lib64:/lib64:ro, ./node.sh:/node.sh:ro, data:/data]
volumes:
  data:
x-tribunal:
  output: {never: {first: first mistake}}
