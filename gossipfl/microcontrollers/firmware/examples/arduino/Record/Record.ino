/* Step 1: prints samples as a table. Hold the BOOT button while the state is "busy".
 *
 * Copy the lines from the serial monitor to the file readings.csv. With it, create the cluster:
 *     gossipfl node --data readings.csv --target state --save
 */
#include "sensor.h"

void setup()
{
    Serial.begin(115200);
    pinMode(BUTTON, INPUT_PULLUP);
    Serial.println("level,change,state");
}

void loop()
{
    float sample[2];
    if (readSensor(sample))
        Serial.printf("%.1f,%.1f,%s\n", sample[0], sample[1], state());
}
