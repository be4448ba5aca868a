#!/bin/sh
# Runs a RabbitMQ node with its files in the current folder.
# usage: node.sh PORT
export HOME="$PWD" RABBITMQ_NODENAME=rabbit@localhost RABBITMQ_NODE_IP_ADDRESS=127.0.0.1 RABBITMQ_NODE_PORT="$1"
export RABBITMQ_MNESIA_BASE="$PWD/db" RABBITMQ_LOG_BASE="$PWD/log" RABBITMQ_LOGS=- RABBITMQ_ENABLED_PLUGINS_FILE="$PWD/plugins"
export RABBITMQ_DIST_PORT=25672 ERL_EPMD_ADDRESS=127.0.0.1
export RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS="-setcookie test -kernel inet_dist_use_interface {127,0,0,1} +S 1 +sbwt none +sbwtdcpu none +sbwtdio none"
exec rabbitmq-server
